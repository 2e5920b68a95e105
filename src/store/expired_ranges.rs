//! Tracks the table records that have expired or been erased in the state, but may still be on
//! disk.

use std::ops::Range;

use hearth_actors::FrozenState;
use hearth_state::Table;
use hearth_state::messages::Erased;
use tokio::sync::watch;

/// Watched by the tasks that delete records. Clones share the same channels.
#[derive(Clone, Debug, Default)]
pub struct ExpiredRanges {
    /// The audit entries that have not expired.
    pub audit: watch::Sender<Range<u64>>,
    /// The entries of the feed that have not expired.
    pub changes: watch::Sender<Range<u64>>,
    pub messages: watch::Sender<ErasedMessages>,
    /// The messages that were overwritten with tombstones. A node that is behind may still have them.
    pub retracted: watch::Sender<Erased>,
}

#[derive(Clone, Debug, Default)]
pub struct ErasedMessages {
    pub erased: Erased,
    /// How many times tables were imported from another node. An import may include erased
    /// messages.
    pub imports: u64,
}

impl ExpiredRanges {
    /// Updates the ranges from the current state.
    pub fn update(&self, state: &impl FrozenState) {
        for (retained, table) in [(&self.audit, Table::Audit), (&self.changes, Table::Changes)] {
            let now = state.table_keys(table);
            retained.send_if_modified(|known| {
                let has_expired = known.start != now.start;
                *known = now;
                has_expired
            });
        }

        let retracted = state.retracted();
        self.retracted.send_if_modified(|known| {
            let is_new = !known.ptr_eq(&retracted);
            *known = retracted;
            is_new
        });

        let erased = state.erased();
        self.messages.send_if_modified(|known| {
            let is_new = !known.erased.ptr_eq(&erased);
            known.erased = erased;
            is_new
        });
    }

    /// Records that tables were imported from another node.
    pub fn record_import(&self) {
        self.messages.send_modify(|known| known.imports += 1);
    }
}
