//! Orders the requests of one BOSH session, holds them until there is output, and repeats responses
//! (XEP-0124 §8 to §14). The caller supplies the time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use hearth_xml::bosh;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::request::{Creation, Request, SessionId, Terminal};
use crate::foundations::connection::intake::Intake;

/// How far a `rid` may be ahead, and how many responses are kept. That is more than the announced
/// `requests`, which some clients exceed.
pub(super) const WINDOW: u64 = 5;
/// A session ends after this time without a request.
pub(super) const INACTIVITY: Duration = Duration::from_secs(60);
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// How long a polling client's request waits for the reaction to its payload.
const POLL_GRACE: Duration = Duration::from_millis(500);
/// No more output is taken from the stream while this many bytes are unsent.
const MAX_UNSENT_BYTES: usize = 256 << 10;

pub(super) type Reply = oneshot::Sender<Bytes>;

struct Held {
    rid: u64,
    reply: Reply,
    until: Instant,
}

struct Sent {
    rid: u64,
    response: Bytes,
    /// The total size of the output up to and including this response.
    output_bytes: u64,
}

pub(super) struct Sequence {
    wait: Duration,
    hold: usize,
    /// The attributes of the first response, until it is sent.
    terms: Vec<(&'static str, String)>,
    next_rid: u64,
    /// Requests that have arrived but whose payload has not been passed on.
    arrived: BTreeMap<u64, (Request, Reply)>,
    /// Pays for those of them that wait for an earlier one.
    intake: Intake,
    held: VecDeque<Held>,
    sent: VecDeque<Sent>,
    unsent: String,
    sent_bytes: u64,
    /// How much of the output the client is known to have received.
    pub received_bytes: u64,
    /// When the session ends, unless a request is held.
    expires: Instant,
    /// The client has asked to end the session, and waits for the end of the stream.
    is_closing: bool,
}

impl Sequence {
    pub(super) fn new(
        id: SessionId,
        creation: &Creation,
        rid: u64,
        domain: &str,
        intake: Intake,
        now: Instant,
    ) -> Self {
        let seconds = |span: Duration| span.as_secs().to_string();
        Self {
            wait: creation.wait,
            hold: creation.hold,
            terms: vec![
                ("sid", id.to_string()),
                ("wait", seconds(creation.wait)),
                ("hold", creation.hold.to_string()),
                ("requests", (creation.hold + 1).to_string()),
                ("inactivity", seconds(INACTIVITY)),
                ("maxpause", seconds(MAX_PAUSE)),
                ("polling", "1".into()),
                ("ver", format!("1.{}", creation.version)),
                ("from", domain.into()),
                ("xmpp:version", "1.0".into()),
                ("xmpp:restartlogic", "true".into()),
            ],
            next_rid: rid,
            arrived: BTreeMap::new(),
            intake,
            held: VecDeque::new(),
            sent: VecDeque::new(),
            unsent: String::new(),
            sent_bytes: 0,
            received_bytes: 0,
            expires: now + INACTIVITY,
            is_closing: false,
        }
    }

    /// Takes a request. A repeated one replaces the original, or gets the same response. After an error
    /// the session must end.
    pub(super) fn arrive(&mut self, request: Request, reply: Reply) -> Result<(), Terminal> {
        let rid = request.rid;
        let violation = match request.pause {
            Some(pause) if pause > MAX_PAUSE.as_secs() => Some(Terminal::LongPause),
            _ => (rid >= self.next_rid + WINDOW).then_some(Terminal::ItemNotFound),
        };
        if let Some(violation) = violation {
            answer(reply, violation.response());
            return Err(violation);
        }
        let replaced = if rid >= self.next_rid {
            self.arrived
                .insert(rid, (request, reply))
                .map(|(_, old)| old)
        } else if let Some(held) = self.held.iter_mut().find(|held| held.rid == rid) {
            Some(std::mem::replace(&mut held.reply, reply))
        } else {
            // A late copy from a proxy must not end the session.
            answer(
                reply,
                self.response_to(rid)
                    .unwrap_or_else(|| Terminal::ItemNotFound.response()),
            );
            None
        };
        if let Some(replaced) = replaced {
            answer(replaced, bosh::response(&[("type", "error")], "").into());
        }
        self.count_early_requests()
            .then_some(())
            .ok_or(Terminal::Overloaded)
    }

    /// Returns false if the client's address has no memory left for them.
    fn count_early_requests(&mut self) -> bool {
        let early = self.arrived.range(self.next_rid + 1..);
        self.intake
            .hold(early.map(|(_, (request, _))| request.payload.len()).sum())
    }

    /// The response that a request has had.
    pub(super) fn response_to(&self, rid: u64) -> Option<Bytes> {
        let sent = self.sent.iter().find(|sent| sent.rid == rid);
        sent.map(|sent| sent.response.clone())
    }

    /// Whether the next request in order has arrived.
    pub(super) fn has_next(&self) -> bool {
        self.arrived.contains_key(&self.next_rid)
    }

    /// Starts to hold the next request, and returns it so that its payload can be passed on.
    pub(super) fn next(&mut self, now: Instant) -> Option<Request> {
        let (request, reply) = self.arrived.remove(&self.next_rid)?;
        self.next_rid += 1;
        self.count_early_requests();
        self.is_closing |= request.is_terminate;
        let is_poll = request.payload.is_empty() && !request.is_restart;
        self.acknowledge(&request, is_poll);
        let is_first = !self.terms.is_empty();
        let wait = match self.hold {
            0 if is_poll && !is_first && !self.is_closing => Duration::ZERO,
            0 => POLL_GRACE,
            _ => self.wait,
        };
        self.held.push_back(Held {
            rid: request.rid,
            reply,
            until: now + wait,
        });
        if let Some(pause) = request.pause {
            self.release(request.rid, now);
            self.expires = now + Duration::from_secs(pause).max(INACTIVITY);
        }
        Some(request)
    }

    /// A client sends an empty request only when it has all responses. With any other, one response may
    /// still be on its way.
    fn acknowledge(&mut self, request: &Request, is_poll: bool) {
        let open = if is_poll { 0 } else { self.hold as u64 };
        let last = request.ack.unwrap_or(request.rid.saturating_sub(open + 1));
        if let Some(sent) = self.sent.iter().rfind(|sent| sent.rid <= last) {
            self.received_bytes = self.received_bytes.max(sent.output_bytes);
        }
    }

    pub(super) fn has_room(&self) -> bool {
        self.unsent.len() < MAX_UNSENT_BYTES || self.is_closing
    }

    /// Output for a client that is leaving is dropped. Its messages stay unconfirmed.
    pub(super) fn write(&mut self, xml: &str) {
        if !self.is_closing {
            self.unsent.push_str(xml);
        }
    }

    /// Answers the held requests up to `rid` without output.
    pub(super) fn release(&mut self, rid: u64, now: Instant) {
        while self.held.front().is_some_and(|held| held.rid <= rid) {
            self.respond(false, now);
        }
    }

    /// Sends the responses that are due.
    pub(super) fn flush(&mut self, now: Instant) {
        while let Some(held) = self.held.front() {
            let has_output = !self.unsent.is_empty() && !self.is_closing;
            if !has_output && self.held.len() == 1 && now < held.until {
                return;
            }
            self.respond(has_output && !held.reply.is_closed(), now);
        }
    }

    fn respond(&mut self, with_output: bool, now: Instant) {
        let Some(Held { rid, reply, .. }) = self.held.pop_front() else {
            return;
        };
        let output = if with_output {
            std::mem::take(&mut self.unsent)
        } else {
            String::new()
        };
        let terms = std::mem::take(&mut self.terms);
        let terms: Vec<_> = terms
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        let response = Bytes::from(bosh::response(&terms, &output));
        self.sent_bytes += output.len() as u64;
        if self.sent.len() as u64 >= WINDOW {
            // The client could not have got this far without it.
            let oldest = self.sent.pop_front().map_or(0, |sent| sent.output_bytes);
            self.received_bytes = self.received_bytes.max(oldest);
        }
        self.sent.push_back(Sent {
            rid,
            response: response.clone(),
            output_bytes: self.sent_bytes,
        });
        self.expires = now + INACTIVITY;
        answer(reply, response);
    }

    /// When [`Sequence::flush`] or [`Sequence::is_expired`] has to be called next.
    pub(super) fn deadline(&self) -> Instant {
        self.held.front().map_or(self.expires, |held| held.until)
    }

    pub(super) fn is_expired(&self, now: Instant) -> bool {
        self.held.is_empty() && now >= self.expires
    }

    pub(super) fn take_unsent(&mut self) -> String {
        let unsent = std::mem::take(&mut self.unsent);
        if self.is_closing {
            String::new()
        } else {
            unsent
        }
    }

    /// Answers all open requests: the oldest with the session's last response, and the others with
    /// `rest`. Returns the `rid` that has the last response, now or when it arrives.
    pub(super) fn end(&mut self, last: &Bytes, rest: &Bytes) -> u64 {
        let first = self.held.front().map_or(self.next_rid, |held| held.rid);
        let held = self.held.drain(..).map(|held| (held.rid, held.reply));
        let arrived = std::mem::take(&mut self.arrived).into_iter();
        for (rid, reply) in held.chain(arrived.map(|(rid, (_, reply))| (rid, reply))) {
            answer(reply, if rid == first { last } else { rest }.clone());
        }
        first
    }
}

pub(super) fn answer(reply: Reply, response: Bytes) {
    let _ = reply.send(response); // a client that has gone can repeat its request
}
