//! Answers the IQ requests that were on their way to another node when it became unreachable (RFC 6120 §8.2.3).

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_xml::{Element, StanzaText};
use uuid::Uuid;

use super::router::Router;

/// Longer than it takes to notice that a node is unreachable.
const RETENTION: Duration = Duration::from_secs(15);
/// Beyond this the oldest are forgotten, which are the most likely to have arrived.
const MAX_BYTES: usize = 4 << 20;
const OVERHEAD_BYTES: usize = 128;

/// The IQs that this node has recently exchanged with others. They are parsed only after a failure.
#[derive(Default)]
pub(crate) struct RelayedIqs(Mutex<Recent>);

#[derive(Default)]
struct Recent {
    /// Oldest first.
    iqs: VecDeque<RelayedIq>,
    bytes: usize,
}

struct RelayedIq {
    at: Instant,
    /// The node that it was sent to. `None` if it was received, or has been treated as lost already.
    to: Option<Uuid>,
    stanza: Arc<StanzaText>,
}

impl Recent {
    fn trim(&mut self) {
        while self
            .iqs
            .front()
            .is_some_and(|iq| self.bytes > MAX_BYTES || iq.at.elapsed() > RETENTION)
            && let Some(oldest) = self.iqs.pop_front()
        {
            self.bytes -= oldest.stanza.size() + OVERHEAD_BYTES;
        }
    }
}

impl RelayedIqs {
    /// Ignores other stanzas than IQs.
    pub(super) fn record(&self, to: Option<Uuid>, stanza: &Arc<StanzaText>) {
        if stanza.name() == "iq" {
            let mut recent = self.lock();
            recent.bytes += stanza.size() + OVERHEAD_BYTES;
            recent.iqs.push_back(RelayedIq {
                at: Instant::now(),
                to,
                stanza: Arc::clone(stanza),
            });
            recent.trim();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Recent> {
        self.0.lock()
    }
}

impl Router {
    pub(crate) fn bounce_unanswered_requests(&self) {
        let mut recent = self.relayed.lock();
        recent.trim();

        let mut unreachable: HashSet<Uuid> = recent.iqs.iter().filter_map(|iq| iq.to).collect();
        unreachable.retain(|node| !self.service.messages.can_reach(*node));
        if unreachable.is_empty() {
            return;
        }

        let mut lost = Vec::new();
        for iq in &mut recent.iqs {
            if iq.to.take_if(|node| unreachable.contains(node)).is_some() {
                lost.push(Arc::clone(&iq.stanza));
            }
        }
        let all: Vec<_> = recent.iqs.iter().map(|iq| Arc::clone(&iq.stanza)).collect();
        drop(recent);

        // A request whose response has passed through this node must not get a second one.
        let answered: HashSet<_> = all
            .iter()
            .filter_map(|stanza| request_key(stanza, ["result", "error"], "to"))
            .collect();
        for stanza in lost {
            if request_key(&stanza, ["get", "set"], "from")
                .is_some_and(|request| !answered.contains(&request))
            {
                self.bounce(&stanza);
            }
        }
    }
}

/// The requester and the id of an IQ that has one of these types.
fn request_key(stanza: &StanzaText, types: [&str; 2], requester: &str) -> Option<(String, String)> {
    let iq = Element::stored(&stanza.to_document())
        .ok()
        .filter(|iq| iq.attr("type").is_some_and(|kind| types.contains(&kind)))?;
    Some((iq.attr(requester)?.to_owned(), iq.attr("id")?.to_owned()))
}
