//! The PEP nodes from which one client wants notifications.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Node names, sorted.
pub(crate) type NodeNames = Arc<[Arc<str>]>;

/// A client's announced interest, as it is handed over to another cluster node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Interest {
    pub(super) caps_key: Option<Arc<str>>,
    pub(super) wants: Option<NodeNames>,
}
