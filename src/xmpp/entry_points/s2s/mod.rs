//! Federation: the connections to and from other XMPP servers (RFC 6120).
//!
//! Every gateway accepts connections. One of them owns all outgoing links, which keeps one order per
//! link. Messages wait in the replicated state until the peer confirms them. All other stanzas wait in
//! the owner's memory, in `routing::links`.
//!
//! ```text
//! dns, tls      find a peer; check its certificate
//! dial          connects to a peer and authenticates
//! dialback      server dialback (XEP-0220)
//! incoming      authenticates a peer's connection
//! inbound       reads its stanzas
//! bounces       queues the errors for its refused messages
//! events        what the log and other nodes tell the owner of the links
//! federation    this node's connections, and the change of the links' owner
//! outgoing      the task of a link: connects, retries and recovers
//! stream        writes to an established connection, and has that confirmed
//! window        the stanzas between the queues and the peer's confirmation
//! load          fills the window from the queues, in order
//! recovery      repairs presence and rooms after a broken link
//! spelling      writes a peer's domain with U-labels or A-labels
//! denial        ends them when a domain is denied
//! returns       returns undeliverable stanzas to their senders
//! check         `hearth federation check`
//! ```

mod bounces;
mod check;
mod denial;
pub(crate) mod dial;
mod dialback;
mod dns;
mod events;
pub(crate) mod federation;
mod inbound;
mod incoming;
mod load;
mod outgoing;
mod recovery;
mod returns;
mod spelling;
mod stream;
mod tls;
mod window;

use std::sync::Arc;

use federation::Federation;
pub(crate) use incoming::serve_server;

/// Starts the background tasks. Every node has them, whether or not it is a gateway.
pub(crate) fn start(federation: &Arc<Federation>) {
    federation::start(federation);
    returns::start(federation);
    check::register(federation);
}
