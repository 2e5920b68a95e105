//! What nodes tell each other about other servers and about requests. The relay may lose a parcel.

use hearth_base::jid::Domain;
use hearth_state::federation::LinkId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::router::Router;

/// Starts a parcel. As the start of a routed stanza, it would be stream id 0, which no stream has.
pub(crate) const PARCEL_PREFIX: [u8; 2] = [2, 0];

#[derive(Serialize, Deserialize)]
pub(crate) enum Parcel {
    /// For the owner of the links: a stanza for another server.
    Outbound(LinkId, String),
    /// For the owner: the presence or the probe of a remote contact, as a document.
    Presence(String),
    /// For the owner: this server has connected to us.
    PeerConnected(Domain),
    /// For the node that made a request: the response as a document, or `None` if the request could not
    /// be sent.
    Response(Uuid, Option<String>),
    /// For the owner: a connection from this server has broken.
    PeerLost(LinkId),
}

impl Router {
    /// Sends a parcel to another node. Returns false if that is known to have failed.
    pub(crate) fn send_parcel(&self, node: Uuid, parcel: &Parcel) -> bool {
        let content = postcard::to_extend(parcel, PARCEL_PREFIX.to_vec());
        content.is_ok_and(|content| {
            self.service
                .messages
                .send_to_node(node, content.into())
                .is_ok()
        })
    }
}
