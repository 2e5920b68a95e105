//! Prometheus metrics for the Raft log, the cluster and the state.

use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::metrics::{self, Page};
use hearth_state::State;

use super::ClusterManager;
use crate::federation::{LinkReport, link_reports};

impl ClusterManager {
    /// Writes all metrics except those of the HTTP server. It reads files, so call it on a thread
    /// that may block.
    pub fn write_metrics(&self, page: &mut Page) {
        metrics::write(page);
        self.write_raft(page);
        Self::write_clock(page);
        self.write_health_metrics(page);
        self.write_state_metrics(page, &self.backend.local());
        Self::write_federation(page, &self.backend.local());
        for part in ["log", "snapshots", "files"] {
            page.count(
                "hearth_disk_bytes",
                &[("part", part)],
                dir_size(&self.backend.config().data_dir.join(part)),
            );
        }
        if let Some(free) = free(&self.backend.config().data_dir) {
            page.count("hearth_disk_free_bytes", &[], free);
        }
    }

    fn write_clock(page: &mut Page) {
        let ahead = i32::try_from(clock::ahead()).unwrap_or(i32::MAX);
        page.value("hearth_clock_ahead_seconds", &[], f64::from(ahead) / 1000.0);
    }

    fn write_raft(&self, page: &mut Page) {
        let raft = self.backend.gauges.read();
        page.count("hearth_raft_term", &[], raft.term);
        page.count("hearth_raft_is_leader", &[], raft.is_leader.into());
        page.count("hearth_raft_leader", &[], raft.leader.unwrap_or(0));
        page.number("hearth_raft_voters", raft.voters);
        page.number("hearth_raft_learners", raft.learners);
        page.count("hearth_raft_last_log_index", &[], raft.last_log);
        page.count("hearth_raft_committed_index", &[], raft.committed);
        page.count("hearth_raft_applied_index", &[], raft.applied);
        page.count("hearth_raft_snapshot_index", &[], raft.snapshot);
        page.count("hearth_raft_purged_index", &[], raft.purged);
        for (peer, lag) in raft.lags {
            page.count(
                "hearth_raft_lag_entries",
                &[("peer", &peer.to_string())],
                lag,
            );
        }
    }

    /// There is no label for the domain, because users choose the domains.
    fn write_federation(page: &mut Page, state: &State) {
        let links = link_reports(state);
        for name in LinkReport::STATE_NAMES {
            let count = links
                .iter()
                .filter(|link| link.state_name() == name)
                .count();
            page.count("hearth_federation_links", &[("state", name)], count as u64);
        }
        let queued = links.iter().map(|link| link.queued).sum();
        page.number("hearth_federation_queued_stanzas", queued);
        let oldest = links.iter().filter_map(|link| link.oldest).min();
        let age = |at: Timestamp| {
            Timestamp::now()
                .since_epoch()
                .saturating_sub(at.since_epoch())
        };
        let seconds = oldest.map_or(0, |at| age(at).as_secs());
        page.count("hearth_federation_oldest_queued_seconds", &[], seconds);
        page.number("hearth_push_due", state.messages.push.due().count());
    }

    fn write_state_metrics(&self, page: &mut Page, state: &State) {
        let me = self.backend.node;
        let is_senior = state.nodes.senior().is_some_and(|senior| senior.node == me);
        page.count(
            "hearth_cluster_in_contact",
            &[],
            self.backend.cluster.group().lease().is_valid().into(),
        );
        page.number("hearth_cluster_members", state.nodes.len());
        page.count("hearth_cluster_is_senior", &[], is_senior.into());
        let backed_up = state.nodes.backed_up().map_or(0, Timestamp::seconds);
        page.count(
            "hearth_last_backup_time_seconds",
            &[],
            backed_up.try_into().unwrap_or(0),
        );
        page.number("hearth_changes_streams", self.feed.streams());
        let kept = self
            .feed
            .oldest_change_age(state)
            .map_or(0, |age| age.as_secs());
        page.count("hearth_changes_oldest_seconds", &[], kept);
        for (id, webhook) in state.webhooks.iter() {
            let (id, behind) = (id.to_string(), webhook.status.lag_seconds(Timestamp::now()));
            page.count("hearth_webhook_delay_seconds", &[("webhook", &id)], behind);
        }
        for (domain, _) in state.components.iter() {
            let labels = [("component", domain.as_str())];
            let is_connected = state.component_connection(domain).is_some();
            page.count("hearth_component_connected", &labels, is_connected.into());
        }
        for (domain, component) in state.components.iter() {
            let (labels, queued) = ([("component", domain.as_str())], component.queue.len());
            page.count("hearth_component_queued_messages", &labels, queued as u64);
        }
        page.number("hearth_users", state.users.len());
        page.number("hearth_groups", state.groups.len());
        page.number("hearth_rooms", state.rooms.len());
        page.number("hearth_files", state.files.len());
        page.count("hearth_files_bytes", &[], state.files.bytes());
        let cluster = &self.backend.cluster;
        let gauges = cluster.file_gauges();
        page.number(
            "hearth_files_missing",
            gauges.missing.load(Ordering::Relaxed),
        );
        page.number(
            "hearth_files_under_replicated",
            gauges.under_replicated.load(Ordering::Relaxed),
        );
        page.count(
            "hearth_files_corrupt_total",
            &[],
            cluster.files().corrupt_copies(),
        );
        page.number("hearth_sessions", state.sessions.len());
        page.number("hearth_node_sessions", state.sessions.len_on(me));
        page.count("hearth_xmpp_guests", &[], state.sessions.guests().into());
    }
}

/// The disk space available to this process on a directory's file system, in bytes.
fn free(dir: &Path) -> Option<u64> {
    let found = rustix::fs::statvfs(dir).ok()?;
    found.f_bavail.checked_mul(found.f_frsize)
}

/// The size of all files in a directory, in bytes. A file that is deleted meanwhile counts as
/// empty.
fn dir_size(dir: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(dir) else {
        return 0;
    };
    let of_entry = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => dir_size(&entry.path()),
        found => found.map_or(0, |found| found.len()),
    };
    entries.flatten().map(of_entry).sum()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_a_directory_is_that_of_all_its_files() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("a")).unwrap();
        fs::write(dir.path().join("a/b"), [0; 100]).unwrap();
        fs::write(dir.path().join("c"), [0; 11]).unwrap();
        assert_eq!(
            (dir_size(dir.path()), dir_size(&dir.path().join("none"))),
            (111, 0)
        );
    }
}
