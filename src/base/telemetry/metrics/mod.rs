//! Prometheus metrics: the counters and histograms, and the page that exposes them.
//!
//! Counters are statics that every layer can use: a process is one node, and an atomic addition is
//! cheap. Values such as the number of users are read when the page is requested. `docs/metrics.md`
//! explains every metric.

mod instruments;
mod page;
pub mod process;
pub mod requests;
pub mod xmpp;

pub use instruments::{Counter, Histogram};
pub use page::{CONTENT_TYPE, DESCRIPTIONS, Page};
pub use process::niceness;

/// The time to write and sync a batch of the log.
pub static FLUSH_TIME: Histogram = Histogram::for_durations();
/// Jobs in a synced batch of the log.
pub static FLUSH_JOBS: Histogram = Histogram::for_counts();
/// The time to apply and publish a batch of entries.
pub static APPLY_TIME: Histogram = Histogram::for_durations();
/// Entries in an applied batch.
pub static APPLY_ENTRIES: Histogram = Histogram::for_counts();
/// The time to write a snapshot.
pub static SNAPSHOT_TIME: Histogram = Histogram::for_durations();
/// How often the leader changed or was lost.
pub static LEADER_CHANGES: Counter = Counter::new();

/// LDAP directory syncs, by result.
static DIRECTORY_SYNCS: [Counter; DirectorySyncResult::ALL.len()] =
    [const { Counter::new() }; DirectorySyncResult::ALL.len()];

/// The result of a directory sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectorySyncResult {
    Success,
    /// Held until an operator confirms it.
    Held,
    Failed,
}

impl DirectorySyncResult {
    const ALL: [(Self, &str); 3] = [
        (Self::Success, "success"),
        (Self::Held, "held"),
        (Self::Failed, "failed"),
    ];

    pub fn count(self) {
        DIRECTORY_SYNCS[self as usize].add(1);
    }
}

static BOUND_HITS: [Counter; Bound::ALL.len()] = [const { Counter::new() }; Bound::ALL.len()];

/// The limits that are counted when they are reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// Connections to the REST listener.
    Connections,
    /// The size of a request body.
    Body,
    /// Failed logins.
    Logins,
    /// Passwords queued for hashing.
    Hashing,
    /// The request timeout.
    RequestTime,
    /// The timeout of a proposal or a read.
    LogTime,
    /// Jobs and bytes queued for the disk.
    LogQueue,
    /// Password checks queued for the LDAP directory.
    Directory,
    /// The cost of one log entry.
    EntryBudget,
}

impl Bound {
    const ALL: [Self; 9] = [
        Self::Connections,
        Self::Body,
        Self::Logins,
        Self::Hashing,
        Self::RequestTime,
        Self::LogTime,
        Self::LogQueue,
        Self::Directory,
        Self::EntryBudget,
    ];

    /// Counts that the limit was reached.
    pub fn hit(self) {
        BOUND_HITS[self as usize].add(1);
    }

    pub(crate) fn hits(self) -> u64 {
        BOUND_HITS[self as usize].get()
    }

    fn name(self) -> &'static str {
        match self {
            Self::Connections => "connections",
            Self::Body => "body",
            Self::Logins => "logins",
            Self::Hashing => "hashing",
            Self::RequestTime => "request_time",
            Self::LogTime => "log_time",
            Self::LogQueue => "log_queue",
            Self::Directory => "directory",
            Self::EntryBudget => "entry_budget",
        }
    }
}

/// Writes the metrics of this module and of the process.
pub fn write(page: &mut Page) {
    page.value(
        "hearth_build_info",
        &[
            ("version", crate::version::VERSION),
            ("commit", crate::version::commit()),
        ],
        1.0,
    );
    for bound in Bound::ALL {
        page.count(
            "hearth_bound_hits_total",
            &[("bound", bound.name())],
            bound.hits(),
        );
    }
    page.count(
        "hearth_raft_leader_changes_total",
        &[],
        LEADER_CHANGES.get(),
    );
    for (sync, result) in DirectorySyncResult::ALL {
        let count = DIRECTORY_SYNCS[sync as usize].get();
        page.count(
            "hearth_directory_renewals_total",
            &[("result", result)],
            count,
        );
    }
    super::trace::export::write_metrics(page);
    page.histogram("hearth_log_flush_seconds", &[], &FLUSH_TIME);
    page.histogram("hearth_log_flush_jobs", &[], &FLUSH_JOBS);
    page.histogram("hearth_apply_seconds", &[], &APPLY_TIME);
    page.histogram("hearth_apply_entries", &[], &APPLY_ENTRIES);
    page.histogram("hearth_snapshot_seconds", &[], &SNAPSHOT_TIME);
    xmpp::write(page);
    process::write(page);
}
