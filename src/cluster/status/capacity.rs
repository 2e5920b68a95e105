//! How much room a node has left: its use of memory, disk space and connections, and the limit of each.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::sync::Mutex;
use hearth_base::telemetry::Usage;

use super::NodeReport;

/// One of a node's connection limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionUsage {
    /// The configuration section of its ports, followed by `_logins` if it counts only unauthenticated connections.
    pub kind: String,
    pub usage: Usage,
}

/// Returns `None` once its server has stopped. It must not block.
type ReadUsage = Box<dyn Fn() -> Option<Usage> + Send + Sync>;

/// The connection limits of this node's servers, by kind. Clones share them.
#[derive(Clone, Default)]
pub struct ConnectionLimits(Arc<Mutex<BTreeMap<String, ReadUsage>>>);

impl ConnectionLimits {
    /// Ports that share a limit may each add it.
    pub fn watch(&self, kind: &str, read: impl Fn() -> Option<Usage> + Send + Sync + 'static) {
        self.0.lock().insert(kind.to_owned(), Box::new(read));
    }

    /// The fullest first. Among those less than 1% apart, the one with most connections says most about the node.
    pub fn current(&self) -> Vec<ConnectionUsage> {
        let read = |(kind, read): (&String, &ReadUsage)| {
            let (kind, usage) = (kind.clone(), read()?);
            Some(ConnectionUsage { kind, usage })
        };
        let mut all: Vec<_> = self.0.lock().iter().filter_map(read).collect();

        all.sort_by_key(|one| {
            let Usage { used, limit } = one.usage;
            let percent = used.saturating_mul(100).checked_div(limit);
            Reverse((percent.unwrap_or(100), used, limit))
        });
        all
    }
}

impl NodeReport {
    /// `None` unless both its memory and the limit are known.
    pub fn memory_usage(&self) -> Option<Usage> {
        let (used, limit) = (self.memory, self.memory_limit);
        (used > 0 && limit > 0).then_some(Usage { used, limit })
    }

    /// All that is not available to the node counts as used. `None` if the size of the disk is not known.
    pub fn disk_usage(&self) -> Option<Usage> {
        let [free, limit] = self.disk;
        let used = limit.saturating_sub(free);
        (limit > 0).then_some(Usage { used, limit })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fullest_limit_comes_first_and_a_stopped_server_has_none() {
        let limits = ConnectionLimits::default();
        for (kind, used, limit) in [
            ("console", 1, 1000),
            ("rest", 9, 10),
            ("web", 500, 1000),
            ("xmpp", 300, 100_000),
        ] {
            limits.watch(kind, move || Some(Usage { used, limit }));
        }
        limits.watch("files", || None);

        let kinds = Vec::from_iter(limits.current().into_iter().map(|one| one.kind));
        assert_eq!(kinds, ["rest", "web", "xmpp", "console"]);
    }

    #[test]
    fn a_figure_that_a_node_does_not_send_is_unknown() {
        let report = |memory, memory_limit, disk| NodeReport {
            memory,
            memory_limit,
            disk,
            ..NodeReport::default()
        };
        let usage = |used, limit| Some(Usage { used, limit });

        let complete = report(3, 8, [0, 10]);
        assert_eq!(complete.memory_usage(), usage(3, 8));
        assert_eq!(complete.disk_usage(), usage(10, 10));

        for partial in [report(3, 0, [0, 0]), report(0, 8, [0, 0])] {
            assert_eq!((partial.memory_usage(), partial.disk_usage()), (None, None));
        }
    }
}
