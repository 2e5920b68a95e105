//! The memory of input that has arrived on a connection and is not handled yet, such as an unfinished stanza.

use std::hash::Hash;
use std::net::IpAddr;
use std::time::Duration;

use hearth_base::addresses::client_network;
use hearth_base::memory::{self, Reservation};

/// This much needs no share of the memory budget. It is more than a stanza before the login can take.
const FREE_BYTES: usize = 48 << 10;
/// One step holds the text of a whole stanza, so that connections do not wait for each other with half of theirs.
const STEP_BYTES: usize = 256 << 10;
/// How often a connection that waits for memory tries again. Meanwhile it reads nothing.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Who pays for a connection's input.
#[derive(Debug)]
pub struct Intake(Reservation);

impl Default for Intake {
    fn default() -> Self {
        Self(memory::ANONYMOUS.reservation(()))
    }
}

impl Intake {
    /// For a guest, or a client that has not logged in.
    pub(crate) fn anonymous(address: IpAddr) -> Self {
        Self(memory::ANONYMOUS.reservation(client_network(address)))
    }

    /// For an account, a component or another server.
    pub(crate) fn of(party: impl Hash) -> Self {
        Self(memory::REQUESTS.reservation(party))
    }

    /// Records how many bytes the connection holds. Returns false if its party cannot have that much.
    pub(crate) fn hold(&mut self, bytes: usize) -> bool {
        self.0.resize(
            bytes
                .saturating_sub(FREE_BYTES)
                .next_multiple_of(STEP_BYTES),
        )
    }

    pub(crate) fn is_counted(bytes: usize) -> bool {
        bytes > FREE_BYTES
    }
}
