//! The memory of input that has arrived on a connection and is not handled yet, such as an unfinished stanza.

use std::hash::Hash;
use std::net::IpAddr;
use std::time::Duration;

use hearth_base::addresses::client_network;
use hearth_base::memory::{self, Reservation};
use hearth_xml::{Limits, Reader};
use tokio::time::Instant;

/// This much needs no share of the memory budget. It is more than a stanza before the login can take.
const FREE_BYTES: usize = 48 << 10;
/// One step holds the text of a whole stanza.
const STEP_BYTES: usize = 256 << 10;
/// The most that is reserved for one stanza, so that the smallest budget admits that of another server.
const MAX_STANZA_BYTES: usize = 4 << 20;
/// For how long an unfinished stanza may keep its memory from others.
const STANZA_TIMEOUT: Duration = Duration::from_secs(60);
/// How often a connection that waits for memory tries again. Meanwhile it reads nothing.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The memory of a connection's input, reserved from the share of its account or network.
#[derive(Debug)]
pub struct Intake {
    memory: Reservation,
    /// When the large stanza that is arriving must be complete.
    pub(super) deadline: Option<Instant>,
}

impl From<Reservation> for Intake {
    fn from(memory: Reservation) -> Self {
        Self {
            memory,
            deadline: None,
        }
    }
}

impl Default for Intake {
    fn default() -> Self {
        memory::ANONYMOUS.reservation(()).into()
    }
}

impl Intake {
    /// For a guest, or a client that has not logged in.
    pub(crate) fn anonymous(address: IpAddr) -> Self {
        memory::ANONYMOUS
            .reservation(client_network(address))
            .into()
    }

    /// For an account, a component or another server.
    pub(crate) fn of(party: impl Hash) -> Self {
        memory::REQUESTS.reservation(party).into()
    }

    /// Records how many bytes the connection holds. Returns false if its party cannot have that much.
    pub(crate) fn hold(&mut self, bytes: usize) -> bool {
        self.memory.resize(
            bytes
                .saturating_sub(FREE_BYTES)
                .next_multiple_of(STEP_BYTES),
        )
    }

    /// Like [`Intake::hold`] for a stanza that is being parsed. A large one gets all that it can need at once, so that no
    /// connection waits for memory while it holds some.
    pub(super) fn hold_stanza(&mut self, bytes: usize, limits: &Limits) -> bool {
        if !Self::is_counted(bytes) {
            self.release();
            return true;
        }
        if self.deadline.is_some() {
            return true; // already reserved
        }

        let needed = Reader::max_buffered(limits).min(MAX_STANZA_BYTES);
        if !self.memory.resize(needed) {
            return false;
        }
        self.deadline = Some(Instant::now() + STANZA_TIMEOUT);
        true
    }

    pub(super) fn release(&mut self) {
        self.deadline = None;
        self.hold(0);
    }

    pub(crate) fn is_counted(bytes: usize) -> bool {
        bytes > FREE_BYTES
    }
}
