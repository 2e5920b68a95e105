//! Tracks when this node lost its quorum.

use std::sync::Weak;

use hearth_base::clock::Timestamp;
use hearth_base::sync::Mutex;

use super::Console;

#[derive(Debug, Default)]
pub struct History {
    quorum_lost_at: Mutex<Option<Timestamp>>,
}

impl History {
    /// When this node lost contact with a quorum, if it has none.
    pub(crate) fn quorum_lost_at(&self) -> Option<Timestamp> {
        *self.quorum_lost_at.lock()
    }

    fn set_quorum_lost_at(&self, since: Option<Timestamp>) {
        *self.quorum_lost_at.lock() = since;
    }
}

/// Records when this node loses and regains contact with a quorum.
pub(crate) async fn watch_quorum(console: Weak<Console>) {
    while let Some(lease) = console
        .upgrade()
        .map(|console| console.service.lease().clone())
    {
        lease.lost().await;
        let Some(lost) = console.upgrade() else {
            return;
        };
        lost.history.set_quorum_lost_at(Some(Timestamp::now()));
        drop(lost);
        lease.acquired().await;
        if let Some(console) = console.upgrade() {
            console.history.set_quorum_lost_at(None);
        }
    }
}
