//! What the state has given up of the ledgers, though it may still be on this disk.

use std::ops::Range;

use tokio::sync::watch;

use crate::actors::FrozenState;
use crate::state::Ledger;
use crate::state::messages::Erased;

/// See the module. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct GivenUp {
    /// The audit entries that have not expired.
    pub audit: watch::Sender<Range<u64>>,
    /// The entries of the feed that have not expired.
    pub changes: watch::Sender<Range<u64>>,
    pub messages: watch::Sender<GivenUpMessages>,
    /// The messages that were overwritten with tombstones. A node that is behind may still have them.
    pub retracted: watch::Sender<Erased>,
}

#[derive(Clone, Debug, Default)]
pub struct GivenUpMessages {
    pub erased: Erased,
    /// How often messages came from another node. Erased ones may be among them.
    pub imports: u64,
}

impl GivenUp {
    /// Looks at the state as it is now.
    pub fn note(&self, state: &impl FrozenState) {
        for (kept, ledger) in [
            (&self.audit, Ledger::Audit),
            (&self.changes, Ledger::Changes),
        ] {
            let now = state.ledger_keys(ledger);
            kept.send_if_modified(|known| {
                let has_expired = known.start != now.start;
                *known = now;
                has_expired
            });
        }
        self.retracted.send_replace(state.retracted());
        let erased = state.erased();
        self.messages.send_if_modified(|known| {
            let is_new = !known.erased.is_same(&erased);
            known.erased = erased;
            is_new
        });
    }

    /// Notes that another node has sent its ledgers.
    pub fn imported(&self) {
        self.messages.send_modify(|known| known.imports += 1);
    }
}
