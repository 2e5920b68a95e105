//! Prometheus metrics for the Raft log, the cluster and the state.

use std::sync::atomic::Ordering;

use hearth_base::clock::{self, Timestamp};
use hearth_base::telemetry::metrics::{self, Page, catalog};
use hearth_cluster::health_report::STALL_TIMEOUT;
use hearth_state::State;

use super::{ClusterManager, ConnectionUsage};
use crate::chat::federation::{LinkReport, link_reports};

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
        self.write_disk_metrics(page);
        self.write_connections(page);
    }

    fn write_connections(&self, page: &mut Page) {
        for ConnectionUsage { kind, usage } in self.backend.cluster.connection_limits().current() {
            page.count(catalog::OPEN_CONNECTIONS, [&kind], usage.used);
            page.count(catalog::MAX_CONNECTIONS, [&kind], usage.limit);
        }
    }

    fn write_clock(page: &mut Page) {
        let ahead = i32::try_from(clock::ahead()).unwrap_or(i32::MAX);
        page.value(catalog::CLOCK_AHEAD_SECONDS, [], f64::from(ahead) / 1000.0);
    }

    fn write_raft(&self, page: &mut Page) {
        let raft = self.backend.gauges.read();
        page.count(catalog::RAFT_TERM, [], raft.term);
        // Raft reports a new leader only once the disk has stored the vote for it.
        let is_replaced =
            self.backend.cluster.flush_delay() >= STALL_TIMEOUT && !self.backend.lease().is_valid();
        page.count(
            catalog::RAFT_IS_LEADER,
            [],
            (raft.is_leader && !is_replaced).into(),
        );
        page.count(catalog::RAFT_LEADER, [], raft.leader.unwrap_or(0));
        page.number(catalog::RAFT_VOTERS, raft.voters);
        page.number(catalog::RAFT_LEARNERS, raft.learners);
        page.count(catalog::RAFT_LAST_LOG_INDEX, [], raft.last_log);
        page.count(catalog::RAFT_COMMITTED_INDEX, [], raft.committed);
        page.count(catalog::RAFT_APPLIED_INDEX, [], raft.applied);
        page.count(catalog::RAFT_SNAPSHOT_INDEX, [], raft.snapshot);
        page.count(catalog::RAFT_PURGED_INDEX, [], raft.purged);
        for (peer, lag) in raft.lags {
            let name = self.backend.cluster.name_of(peer);
            page.count(catalog::RAFT_LAG_ENTRIES, [&peer.to_string(), &name], lag);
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
            page.count(catalog::FEDERATION_LINKS, [name], count as u64);
        }
        let queued = links.iter().map(|link| link.queued).sum();
        page.number(catalog::FEDERATION_QUEUED_STANZAS, queued);
        let oldest = links.iter().filter_map(|link| link.oldest).min();
        let age = |at: Timestamp| {
            Timestamp::now()
                .since_epoch()
                .saturating_sub(at.since_epoch())
        };
        let seconds = oldest.map_or(0, |at| age(at).as_secs());
        page.count(catalog::FEDERATION_OLDEST_QUEUED_SECONDS, [], seconds);
        page.number(catalog::PUSH_DUE, state.messages.push.due().count());
    }

    fn write_state_metrics(&self, page: &mut Page, state: &State) {
        let me = self.backend.node;
        let is_senior = state.nodes.senior().is_some_and(|senior| senior.node == me);
        page.count(
            catalog::CLUSTER_IN_CONTACT,
            [],
            self.backend.cluster.group().lease().is_valid().into(),
        );
        page.number(catalog::CLUSTER_MEMBERS, state.nodes.len());
        page.count(catalog::CLUSTER_IS_SENIOR, [], is_senior.into());
        let backed_up = state.nodes.backed_up().map_or(0, Timestamp::seconds);
        page.count(
            catalog::LAST_BACKUP_TIME_SECONDS,
            [],
            backed_up.try_into().unwrap_or(0),
        );
        for status in self.backup_followers.lock().iter() {
            page.count(
                catalog::BACKUP_LAG_SECONDS,
                [&status.follower.id],
                status.lag.as_secs(),
            );
            page.count(
                catalog::BACKUP_FOLLOWER_FAILING,
                [&status.follower.id, &status.follower.target],
                status.follower.error.is_some().into(),
            );
        }
        page.number(catalog::CHANGES_STREAMS, self.feed.streams());

        for (id, webhook) in state.webhooks.iter() {
            let (id, behind) = (id.to_string(), webhook.status.lag_seconds(Timestamp::now()));
            page.count(catalog::WEBHOOK_DELAY_SECONDS, [&id], behind);
        }
        for (domain, _) in state.components.iter() {
            let is_connected = state.component_connection(domain).is_some();
            page.count(
                catalog::COMPONENT_CONNECTED,
                [domain.as_str()],
                is_connected.into(),
            );
        }
        for (domain, component) in state.components.iter() {
            let queued = component.queue.len();
            page.count(
                catalog::COMPONENT_QUEUED_MESSAGES,
                [domain.as_str()],
                queued as u64,
            );
        }
        page.number(catalog::USERS, state.users.len());
        page.number(catalog::GROUPS, state.groups.len());
        page.number(catalog::ROOMS, state.rooms.len());
        page.number(catalog::FILES, state.files.len());
        page.count(catalog::FILES_BYTES, [], state.files.bytes());
        let cluster = &self.backend.cluster;
        let gauges = cluster.file_gauges();
        page.number(
            catalog::FILES_MISSING,
            gauges.missing.load(Ordering::Relaxed),
        );
        page.number(
            catalog::FILES_UNDER_REPLICATED,
            gauges.under_replicated.load(Ordering::Relaxed),
        );
        page.count(
            catalog::FILES_CORRUPT_TOTAL,
            [],
            cluster.files().corrupt_copies(),
        );
        page.number(catalog::SESSIONS, state.sessions.len());
        page.number(catalog::NODE_SESSIONS, state.sessions.len_on(me));
        page.count(catalog::XMPP_GUESTS, [], state.sessions.guests().into());
    }
}
