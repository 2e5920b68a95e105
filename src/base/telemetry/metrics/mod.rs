//! Prometheus metrics: the counters and histograms, and the page that exposes them.
//!
//! Counters are statics that every layer can use: a process is one node, and an atomic addition is
//! cheap. Values such as the number of users are read when the page is requested.
//!
//! ```text
//! catalog         declares every metric
//! declaration     the types of those declarations
//! instruments     counters and histograms
//! page            collects and encodes the values of one scrape
//! process, xmpp   the metrics of the process, and of XMPP clients and servers
//! requests        totals of the REST API, for the metrics history
//! ```

pub mod catalog;
mod declaration;
mod instruments;
mod page;
pub mod process;
pub mod requests;
pub mod xmpp;

pub use declaration::{Description, HistogramMetric, Kind, ScalarMetric};
pub use instruments::{Counter, Histogram};
pub use page::{CONTENT_TYPE, Page};
pub use process::niceness;

pub static FLUSH_TIME: Histogram = Histogram::new(catalog::LOG_FLUSH_SECONDS);
pub static FLUSH_JOBS: Histogram = Histogram::new(catalog::LOG_FLUSH_JOBS);
pub static APPLY_TIME: Histogram = Histogram::new(catalog::APPLY_SECONDS);
pub static APPLY_ENTRIES: Histogram = Histogram::new(catalog::APPLY_ENTRIES);
pub static SNAPSHOT_TIME: Histogram = Histogram::new(catalog::SNAPSHOT_SECONDS);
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
    /// The memory budget for work in flight.
    Memory,
}

impl Bound {
    const ALL: [Self; 10] = [
        Self::Connections,
        Self::Body,
        Self::Logins,
        Self::Hashing,
        Self::RequestTime,
        Self::LogTime,
        Self::LogQueue,
        Self::Directory,
        Self::EntryBudget,
        Self::Memory,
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
            Self::Memory => "memory",
        }
    }
}

/// Writes the metrics of this module and of the process.
pub fn write(page: &mut Page) {
    page.value(
        catalog::BUILD_INFO,
        [crate::version::VERSION, crate::version::commit()],
        1.0,
    );
    for bound in Bound::ALL {
        page.count(catalog::BOUND_HITS_TOTAL, [bound.name()], bound.hits());
    }
    for protocol in crate::panics::Protocol::ALL {
        let panics = protocol.panics();
        page.count(catalog::CONNECTION_PANICS_TOTAL, [protocol.name()], panics);
    }
    let dropped_lines = super::output::dropped_lines();
    page.count(catalog::LOGGING_DROPPED_LINES_TOTAL, [], dropped_lines);
    page.count(catalog::RAFT_LEADER_CHANGES_TOTAL, [], LEADER_CHANGES.get());
    for (sync, result) in DirectorySyncResult::ALL {
        let count = DIRECTORY_SYNCS[sync as usize].get();
        page.count(catalog::DIRECTORY_RENEWALS_TOTAL, [result], count);
    }
    super::trace::export::write_metrics(page);
    page.histogram(&FLUSH_TIME, []);
    page.histogram(&FLUSH_JOBS, []);
    page.histogram(&APPLY_TIME, []);
    page.histogram(&APPLY_ENTRIES, []);
    page.histogram(&SNAPSHOT_TIME, []);
    xmpp::write(page);
    process::write(page);
}
