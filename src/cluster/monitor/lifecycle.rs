//! What the health checks need to know about this node's earlier processes. It is kept in the history,
//! even if that is turned off.

use hearth_base::clock::Timestamp;

use crate::Cluster;
use crate::history::Event;

/// A summary of this node's stored events.
#[derive(Clone, Debug, Default)]
pub struct Lifecycle {
    /// The time of the oldest event. The installation is at least this old.
    pub first_seen: Option<Timestamp>,
    /// When it started after an unclean exit.
    pub crashes: Vec<Timestamp>,
    pub last_backup_failure: Option<Timestamp>,
}

impl Cluster {
    pub fn lifecycle(&self) -> Lifecycle {
        let store = self.history.store();
        let times = |matches: fn(&Event) -> bool| {
            let events = store.lifecycle_events().filter(move |event| matches(event));
            events.map(|event| event.time)
        };
        Lifecycle {
            first_seen: times(|_| true).min(),
            crashes: times(|event| event.text == Event::CRASH_TEXT).collect(),
            last_backup_failure: times(|event| event.kind == Event::BACKUP).max(),
        }
    }

    /// Makes the coming shutdown count as a crash, although it is orderly.
    pub fn record_fatal_error(&self) {
        self.history.mark_failed();
    }

    /// `summary` says what the operator has done.
    pub fn record_rewind(&self, summary: &str) {
        self.record_event(Event::REWIND, format!("An operator {summary}"));
    }

    /// Records only the first failure after a complete backup, so that retries displace no other events.
    pub fn record_backup_failure(&self) {
        let last_backup = self.views.load().nodes.backed_up();
        if self.lifecycle().last_backup_failure <= last_backup {
            self.record_event(Event::BACKUP, "A backup failed".to_owned());
        }
    }
}
