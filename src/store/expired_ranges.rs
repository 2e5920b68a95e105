//! Tracks the table records that have expired or been erased in the state, but may still be on
//! disk.

use std::ops::Range;

use hearth_actors::FrozenState;
use hearth_state::Ledger;
use hearth_state::messages::Erased;
use tokio::sync::watch;

/// Watched by the tasks that delete records. Clones share the same channels.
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
    /// How many times tables were imported from another node. An import may include erased
    /// messages.
    pub imports: u64,
}

impl GivenUp {
    /// Updates the ranges from the current state.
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

    /// Records that tables were imported from another node.
    pub fn imported(&self) {
        self.messages.send_modify(|known| known.imports += 1);
    }
}
