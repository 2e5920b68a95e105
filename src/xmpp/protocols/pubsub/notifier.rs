//! Notifies clients and remote contacts of changes to nodes. Its methods are in `dispatch`, `profile_changes` and `remote`.

use std::sync::Arc;

use hearth_service::Service;

use super::interests::Interests;
use super::remote::RemoteInterests;
use crate::foundations::routing::router::Router;

pub(crate) struct Notifier {
    pub(super) service: Arc<Service>,
    pub(super) router: Arc<Router>,
    /// What the clients on this node want to be notified of.
    pub interests: Interests,
    /// The same for the clients of remote contacts.
    pub remote: RemoteInterests,
}

impl Notifier {
    pub(crate) fn new(router: &Arc<Router>) -> Self {
        Self {
            service: Arc::clone(&router.service),
            router: Arc::clone(router),
            interests: Interests::default(),
            remote: RemoteInterests::default(),
        }
    }
}
