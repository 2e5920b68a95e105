//! IQ requests of the server itself to components and other servers.
//!
//! The response can arrive at any node, so the id of a request names the node that waits for it.

use std::collections::HashMap;
use std::time::Duration;

use hearth_base::jid::Jid;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_xml::{Element, ns};
use tokio::sync::oneshot;
use tokio::time::timeout;
use uuid::Uuid;

use super::parcels::Parcel;
use super::router::Router;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

const ID_PREFIX: &str = "hearth-";
const TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of open requests that go through [`Router::request`].
const MAX_OPEN: usize = 20_000;

/// The open requests of this node, each with its recipient.
#[derive(Default)]
pub(crate) struct Requests(Mutex<HashMap<Uuid, (Jid, oneshot::Sender<Element>)>>);

impl Requests {
    fn lock(&self) -> MutexGuard<'_, HashMap<Uuid, (Jid, oneshot::Sender<Element>)>> {
        self.0.lock()
    }

    /// Ends a request. Only its recipient can answer it.
    fn complete(&self, id: Uuid, response: Option<Element>) {
        let mut open = self.lock();
        let Some(response) = response else {
            return drop(open.remove(&id));
        };
        let from = response.attr("from").and_then(|from| Jid::parse(from).ok());
        if open
            .get(&id)
            .is_some_and(|(to, _)| Some(to) == from.as_ref())
            && let Some((_, waiter)) = open.remove(&id)
        {
            let _ = waiter.send(response); // the requester may just have given up
        }
    }
}

/// A request that waits for its response until it is dropped.
pub(crate) struct OpenRequest<'s> {
    requests: &'s Requests,
    id: Uuid,
    pub stanza: Element,
    response: oneshot::Receiver<Element>,
}

impl OpenRequest<'_> {
    /// The result or error stanza, or `None` if the request could not be sent. Cancel safe.
    pub(crate) async fn response(&mut self) -> Option<Element> {
        (&mut self.response).await.ok()
    }
}

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        self.requests.lock().remove(&self.id);
    }
}

/// The node and the id of the request that an IQ belongs to, if it is one of the server's.
fn origin(stanza: &Element) -> Option<(Uuid, Uuid)> {
    let id = stanza.attr("id").filter(|_| stanza.name() == "iq")?;
    let (node, id) = id.strip_prefix(ID_PREFIX)?.split_once('-')?;
    Some((node.parse().ok()?, id.parse().ok()?))
}

impl Router {
    /// Prepares a request, which the caller then sends.
    pub(crate) fn open_request(
        &self,
        from: &Jid,
        to: &Jid,
        kind: &str,
        payload: Element,
    ) -> OpenRequest<'_> {
        let id = Uuid::new_v4();
        let (waiter, response) = oneshot::channel();
        self.requests.lock().insert(id, (to.clone(), waiter));

        let node = self.service.own_node();
        let stanza = Element::new("iq", ns::CLIENT)
            .with_attr("type", kind)
            .with_attr(
                "id",
                format!("{ID_PREFIX}{}-{}", node.simple(), id.simple()),
            )
            .with_attr("from", from.to_string())
            .with_attr("to", to.to_string())
            .with_child(payload);
        OpenRequest {
            requests: &self.requests,
            id,
            stanza,
            response,
        }
    }

    /// Sends a request, and returns the recipient's result or error stanza.
    ///
    /// # Errors
    /// The recipient was not reached, or has not answered.
    pub(crate) async fn request(
        &self,
        from: &Jid,
        to: &Jid,
        kind: &str,
        payload: Element,
    ) -> Result<Element, StanzaError> {
        if self.requests.lock().len() >= MAX_OPEN {
            return Err(StanzaCondition::ResourceConstraint.into());
        }
        let mut request = self.open_request(from, to, kind, payload);
        self.route(&self.service.local(), to, &request.stanza)?;
        let response = timeout(TIMEOUT, request.response()).await.ok().flatten();
        response.ok_or_else(|| StanzaCondition::RemoteServerTimeout.into())
    }

    /// Passes a response to the node that waits for it. Returns false if it is for somebody else.
    pub(crate) fn take_response(&self, stanza: &Element) -> bool {
        matches!(stanza.attr("type"), Some("result" | "error"))
            && self.end_request(stanza, Some(stanza))
    }

    /// Ends a request of this node with what another node has received for it.
    pub(crate) fn complete_request(&self, id: Uuid, response: Option<&str>) {
        self.requests
            .complete(id, response.and_then(|text| Element::stored(text).ok()));
    }

    /// Reports that a request cannot be sent. Returns false if it is not one of the server's.
    pub(super) fn fail_request(&self, stanza: &Element) -> bool {
        matches!(stanza.attr("type"), Some("get" | "set")) && self.end_request(stanza, None)
    }

    fn end_request(&self, stanza: &Element, response: Option<&Element>) -> bool {
        // Another Hearth cluster makes such ids too.
        let is_ours = |(node, _): &(Uuid, Uuid)| self.service.local().nodes.get(*node).is_some();
        let Some((node, id)) = origin(stanza).filter(is_ours) else {
            return false;
        };
        if node == self.service.own_node() {
            self.requests.complete(id, response.cloned());
        } else {
            self.send_parcel(
                node,
                &Parcel::Response(id, response.map(Element::to_string)),
            );
        }
        true
    }
}
