//! The errors for those messages of another server that could not be stored.
//!
//! The peer forgets a message once it is acknowledged. So its error goes into the replicated queue first, where it outlives
//! this node and a broken link.

use hearth_base::jid::Jid;
use hearth_state::federation::{LinkId, MAX_RETURNED};
use hearth_xml::{Element, StanzaText};

use crate::foundations::server::Server;

/// A batch is committed when it has reached this size.
const BATCH_BYTES: usize = 64 << 10;

/// The errors of one stream that are not in the log yet.
#[derive(Default)]
pub(super) struct Bounces {
    pending: Vec<(LinkId, StanzaText)>,
    bytes: usize,
}

impl Bounces {
    /// Adds a fully addressed error.
    pub(super) async fn add(&mut self, server: &Server, error: Option<Element>) {
        let Some((link, error)) = error.and_then(|error| Some((link_of(&error)?, error))) else {
            return;
        };
        let stanza = StanzaText::addressed(&error);
        self.bytes += stanza.as_str().len();
        self.pending.push((link, stanza));
        if self.pending.len() >= MAX_RETURNED || self.bytes >= BATCH_BYTES {
            self.commit(server).await;
        }
    }

    /// Errors that the queue does not take are sent from memory, like other responses.
    pub(super) async fn commit(&mut self, server: &Server) {
        let Self { pending, .. } = std::mem::take(self);
        for batch in pending.chunk_by(|(one, _), (next, _)| one == next) {
            let errors = batch.iter().map(|(_, stanza)| stanza.as_str().into());
            let (link, _) = &batch[0];

            if server
                .service
                .federation
                .bounce(link, errors.collect())
                .await
            {
                // Otherwise the response to the next stanza could overtake them.
                server.node.wait_until_dispatched().await;
            } else {
                for (_, stanza) in batch {
                    let error = Element::stored(&stanza.to_document());
                    server.router.respond(error.ok());
                }
            }
        }
    }
}

fn link_of(stanza: &Element) -> Option<LinkId> {
    let jid = |attribute| Jid::parse(stanza.attr(attribute)?).ok();
    Some(LinkId::between(&jid("from")?, &jid("to")?))
}
