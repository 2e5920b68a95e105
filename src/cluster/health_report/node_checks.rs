//! The findings that follow from the status of one node.

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::health::{Check, Finding, Severity};

use crate::restart::MAX_LAG;
use crate::status::{MemberStatus, NodeReport};

/// A disk is low on space when less than this percentage is free.
const DISK_LOW_PERCENT: u64 = 10;
/// So is a small disk below both this percentage and this many bytes. At a tenth, it would already refuse new data.
const SMALL_DISK_LOW: (u64, u64) = (30, 4 << 30);
/// A disk is critically full when its free space is below both this percentage and this many bytes.
const DISK_CRITICAL: (u64, u64) = (1, 1 << 30);
/// The same for its inodes.
const INODES_CRITICAL: (u64, u64) = (1, 1000);

/// The findings that a node reports itself, plus those derived from its status.
pub(super) fn node_findings(report: &NodeReport, now: Timestamp) -> impl Iterator<Item = Finding> {
    let failing = report.workers.iter().filter_map(move |worker| {
        let (name, error) = (&worker.name, worker.persistent_error(now)?);
        // A dedicated health check may have reported the same error.
        if report
            .findings
            .iter()
            .any(|own| own.message.ends_with(error))
        {
            return None;
        }
        let since = worker.failing_since?.to_stamp();
        let message = format!("background task {name} has been failing since {since}: {error}");
        Some(Finding::new(Check::Workers, Severity::Warning, message))
    });
    let reported = report.findings.iter().cloned();
    reported
        .chain(disk_space(report))
        .chain(disk_inodes(report))
        .chain(clock_skew(report))
        .chain(failing)
}

/// A node that was declared down serves nothing until it has caught up, however few entries it lacks.
/// A larger lag is reported for every node.
pub(super) fn catching_up(member: &MemberStatus, report: &NodeReport) -> Option<Finding> {
    let is_catching_up =
        member.incarnation.is_none() && !report.draining && (1..=MAX_LAG).contains(&report.lag);
    let message = "catching up with the cluster, and not serving yet";
    is_catching_up.then(|| Finding::new(Check::ReplicationLag, Severity::Degraded, message))
}

/// The free percentage of a disk's bytes or inodes and the severity, if they are low.
fn shortage(
    [free, total]: [u64; 2],
    low: Option<(u64, u64)>,
    critical: (u64, u64),
) -> Option<(u64, Severity)> {
    let percent = u128::from(free) * 100;
    let percent = u64::try_from(percent.checked_div(total.into())?).ok()?;
    let is_below = |(min_percent, min_free): (u64, u64)| percent < min_percent && free < min_free;

    let severity = match is_below(critical) {
        true => Severity::Critical,
        false => Severity::Warning,
    };
    (percent < DISK_LOW_PERCENT || low.is_some_and(is_below)).then_some((percent, severity))
}

fn disk_inodes(report: &NodeReport) -> Option<Finding> {
    let (percent, severity) = shortage(report.inodes, None, INODES_CRITICAL)?;
    let message = format!(
        "the disk is low on inodes, {percent}% ({}) free; a node stops when it cannot create files",
        report.inodes[0]
    );
    Some(Finding::new(Check::DiskSpace, severity, message))
}

/// The finding about a node's disk, if it is low on space.
pub fn disk_space(report: &NodeReport) -> Option<Finding> {
    let (percent, severity) = shortage(report.disk, Some(SMALL_DISK_LOW), DISK_CRITICAL)?;
    let mebibytes = report.disk[0] >> 20;
    let message = format!(
        "low disk space, {percent}% ({mebibytes} MiB) free; a node stops when its disk is full"
    );
    Some(Finding::new(Check::DiskSpace, severity, message))
}

fn clock_skew(report: &NodeReport) -> Option<Finding> {
    let ahead = Some(report.clock_ahead).filter(|ahead| clock::is_skewed(*ahead))?;
    let offset = clock::describe_offset(ahead);
    let message = format!("the clock is {offset} the cluster; synchronize it with NTP");
    Some(Finding::new(Check::Clock, Severity::Warning, message))
}
