//! Every metric: its type, name and labels. The doc comment is its help text.
//!
//! The table in `docs/reference/metrics.md` is generated from this list, in this order, by `make docs`.

use super::declaration::{Buckets, Description, HistogramMetric, Kind, ScalarMetric, metrics};

metrics! {
    /// Always 1. Identifies the version and commit of this binary.
    BUILD_INFO: Gauge = "hearth_build_info" [version, commit];
    /// Completed REST requests. The endpoint is the route with its parameters as `{name}`, or
    /// `none` for an unknown path. Unusual methods and statuses are `other`.
    REST_REQUESTS_TOTAL: Counter = "hearth_rest_requests_total" [endpoint, method, status];
    /// Request latency, from the request headers to the response headers.
    REST_REQUEST_SECONDS: Histogram(Durations) =
        "hearth_rest_request_seconds" [endpoint, method];
    /// Open connections to the REST API.
    REST_CONNECTIONS: Gauge = "hearth_rest_connections";
    /// Clients that stream the change feed from this node.
    CHANGES_STREAMS: Gauge = "hearth_changes_streams";
    /// Age of the oldest retained change feed entry, which is how long a consumer can be offline
    /// and still resume.
    CHANGES_OLDEST_SECONDS: Gauge = "hearth_changes_oldest_seconds";
    /// How long the oldest undelivered event has been waiting, by webhook id.
    WEBHOOK_DELAY_SECONDS: Gauge = "hearth_webhook_delay_seconds" [webhook];
    /// 1 if the external component is connected to a node of the cluster, otherwise 0, by its
    /// domain.
    COMPONENT_CONNECTED: Gauge = "hearth_component_connected" [component];
    /// Messages that wait for the external component or that it has not confirmed yet, by its
    /// domain.
    COMPONENT_QUEUED_MESSAGES: Gauge = "hearth_component_queued_messages" [component];
    /// Links to other servers in the whole cluster, by state: `connected`, `connecting`, `failed`
    /// or `idle`. `hearth federation links` names their domains.
    FEDERATION_LINKS: Gauge = "hearth_federation_links" [state];
    /// Stanzas in the whole cluster that other servers have not confirmed yet.
    FEDERATION_QUEUED_STANZAS: Gauge = "hearth_federation_queued_stanzas";
    /// How long the oldest of those stanzas has been waiting, or 0 if there is none.
    FEDERATION_OLDEST_QUEUED_SECONDS: Gauge = "hearth_federation_oldest_queued_seconds";
    /// Stanzas that this node exchanged with other servers: `received`, `sent` and confirmed by the
    /// peer, or `returned` to their senders as undeliverable.
    FEDERATION_STANZAS_TOTAL: Counter = "hearth_federation_stanzas_total" [result];
    /// Push registrations in the whole cluster that are waiting for a notification.
    PUSH_DUE: Gauge = "hearth_push_due";
    /// Push notifications that this node sent, by result: `accepted` or `rejected` by the push
    /// service, or `failed` and to be repeated.
    PUSH_NOTIFICATIONS_TOTAL: Counter = "hearth_push_notifications_total" [result];
    /// Guest sessions (anonymous logins) in the whole cluster.
    XMPP_GUESTS: Gauge = "hearth_xmpp_guests";
    /// XMPP sessions on this node, by transport: `starttls`, `tls`, `websocket` or `bosh`.
    XMPP_SESSIONS: Gauge = "hearth_xmpp_sessions" [transport];
    /// BOSH requests from clients, by where their session is: `local`, or `remote` for those that
    /// this node forwarded.
    XMPP_BOSH_REQUESTS_TOTAL: Counter = "hearth_xmpp_bosh_requests_total" [session];
    /// XMPP logins, by result: `success` or the failure condition.
    XMPP_LOGINS_TOTAL: Counter = "hearth_xmpp_logins_total" [result];
    /// Stanzas received from clients with a session.
    XMPP_STANZAS_RECEIVED_TOTAL: Counter = "hearth_xmpp_stanzas_received_total";
    /// Stanzas sent to clients with a session.
    XMPP_STANZAS_SENT_TOTAL: Counter = "hearth_xmpp_stanzas_sent_total";
    /// Sessions closed because the client did not read its stanzas.
    XMPP_OUTBOXES_DROPPED_TOTAL: Counter = "hearth_xmpp_outboxes_dropped_total";
    /// Sessions that ended because their handover to or from this node failed.
    XMPP_HANDOVERS_LOST_TOTAL: Counter = "hearth_xmpp_handovers_lost_total";
    /// Connections closed immediately because a limit in `[xmpp]` was reached.
    XMPP_CONNECTIONS_REFUSED_TOTAL: Counter = "hearth_xmpp_connections_refused_total";
    /// Expiry of the XMPP TLS certificate, as a Unix timestamp.
    XMPP_CERTIFICATE_END_TIME_SECONDS: Gauge = "hearth_xmpp_certificate_end_time_seconds";
    /// Times that a limit was reached: `connections` (the last free connection was taken), `body`
    /// (request body too large), `logins` (caller rate-limited after failed logins), `hashing`
    /// (password hashing queue full), `request_time` (request timed out), `log_time` (Raft write or
    /// read timed out), `log_queue` (write waited for the disk queue), `directory` (LDAP password
    /// check queue full), `entry_budget` (request exceeded the budget of a log entry), `memory`
    /// (work waited or was refused for lack of memory).
    BOUND_HITS_TOTAL: Counter = "hearth_bound_hits_total" [bound];
    /// Internal errors (panics) that ended a connection. `protocol` is `http`, `c2s` (XMPP clients),
    /// `component` or `s2s` (other servers).
    CONNECTION_PANICS_TOTAL: Counter = "hearth_connection_panics_total" [protocol];
    /// Log lines that were dropped because standard error did not accept them.
    LOGGING_DROPPED_LINES_TOTAL: Counter = "hearth_logging_dropped_lines_total";
    /// Current Raft term.
    RAFT_TERM: Gauge = "hearth_raft_term";
    /// 1 on the leader, else 0.
    RAFT_IS_LEADER: Gauge = "hearth_raft_is_leader";
    /// Node id of the leader as known to this node, or 0.
    RAFT_LEADER: Gauge = "hearth_raft_leader";
    /// Times that this node saw the leader change or lost the leader.
    RAFT_LEADER_CHANGES_TOTAL: Counter = "hearth_raft_leader_changes_total";
    /// Voters in the cluster.
    RAFT_VOTERS: Gauge = "hearth_raft_voters";
    /// Learners in the cluster.
    RAFT_LEARNERS: Gauge = "hearth_raft_learners";
    /// Index of the last entry in this node's log.
    RAFT_LAST_LOG_INDEX: Gauge = "hearth_raft_last_log_index";
    /// Index of the last entry that this node knows to be committed.
    RAFT_COMMITTED_INDEX: Gauge = "hearth_raft_committed_index";
    /// Index of the last entry that this node has applied.
    RAFT_APPLIED_INDEX: Gauge = "hearth_raft_applied_index";
    /// Index of the last entry in the newest snapshot.
    RAFT_SNAPSHOT_INDEX: Gauge = "hearth_raft_snapshot_index";
    /// Index of the last entry that was purged from the log.
    RAFT_PURGED_INDEX: Gauge = "hearth_raft_purged_index";
    /// Replication lag: entries that a peer has not yet acknowledged, by its id and name. Only the
    /// leader reports it.
    RAFT_LAG_ENTRIES: Gauge = "hearth_raft_lag_entries" [peer, node];
    /// The worst finding of each health check in the whole cluster, at most a few seconds old: 0
    /// none, 1 warning, 2 degraded, 3 critical.
    HEALTH_CHECK_SEVERITY: Gauge = "hearth_health_check_severity" [check];
    /// 1 if the cluster would keep its quorum without this zone, otherwise 0. Absent in a cluster without zones.
    ZONE_FAILURE_TOLERATED: Gauge = "hearth_cluster_zone_failure_tolerated" [zone];
    /// The severity of each current finding in the whole cluster, with the name of the node that it is about. The name is
    /// empty for a finding about the cluster.
    HEALTH_FINDING_SEVERITY: Gauge = "hearth_health_finding_severity" [check, node];
    /// When a background task last finished a run on this node, as a Unix timestamp, or 0.
    WORKER_LAST_RUN_TIME_SECONDS: Gauge = "hearth_worker_last_run_time_seconds" [worker];
    /// 1 while a background task on this node has been failing for 10 seconds or more, else 0.
    WORKER_FAILING: Gauge = "hearth_worker_failing" [worker];
    /// Members that are up.
    CLUSTER_MEMBERS: Gauge = "hearth_cluster_members";
    /// 1 while this node can reach a quorum and serves requests, else 0. At 0, its other cluster
    /// metrics are stale.
    CLUSTER_IN_CONTACT: Gauge = "hearth_cluster_in_contact";
    /// 1 on the senior member (the one that joined first), else 0.
    CLUSTER_IS_SENIOR: Gauge = "hearth_cluster_is_senior";
    /// LDAP syncs of users and groups that this node ran as leader, by result: `success`, `held`
    /// (too many removals, so an operator must confirm) or `failed`.
    DIRECTORY_RENEWALS_TOTAL: Counter = "hearth_directory_renewals_total" [result];
    /// Spans that the OpenTelemetry collector accepted.
    TRACE_SPANS_EXPORTED_TOTAL: Counter = "hearth_trace_spans_exported_total";
    /// Sampled spans that were lost: `queue_full` or `export_failed`.
    TRACE_SPANS_DROPPED_TOTAL: Counter = "hearth_trace_spans_dropped_total" [reason];
    /// Time to write one batch to the log and sync it.
    LOG_FLUSH_SECONDS: Histogram(Durations) = "hearth_log_flush_seconds";
    /// The age of the log's unfinished flush, or the duration of the last one if that is longer.
    LOG_FLUSH_DELAY_SECONDS: Gauge = "hearth_log_flush_delay_seconds";
    /// Writes per synced batch.
    LOG_FLUSH_JOBS: Histogram(Counts) = "hearth_log_flush_jobs";
    /// Time to apply one batch of entries.
    APPLY_SECONDS: Histogram(Durations) = "hearth_apply_seconds";
    /// Entries per applied batch.
    APPLY_ENTRIES: Histogram(Counts) = "hearth_apply_entries";
    /// Time to write one snapshot.
    SNAPSHOT_SECONDS: Histogram(Durations) = "hearth_snapshot_seconds";
    /// Disk usage of the Raft log (`log`), the archive and the other tables (`tables`), the archive's
    /// index (`index`), snapshots (`snapshots`) and uploaded files (`files`).
    DISK_BYTES: Gauge = "hearth_disk_bytes" [part];
    /// Clock skew: how far this machine's clock is ahead of cluster time, on which a majority of
    /// the voters agrees. 0 while there has been no agreement.
    CLOCK_AHEAD_SECONDS: Gauge = "hearth_clock_ahead_seconds";
    /// Space available to this node on the disk of its data directory.
    DISK_FREE_BYTES: Gauge = "hearth_disk_free_bytes";
    /// Size of the disk of this node's data directory.
    DISK_SIZE_BYTES: Gauge = "hearth_disk_size_bytes";
    /// When `hearth backup` last made a complete backup, as a Unix timestamp, or 0. All nodes
    /// report the same value.
    LAST_BACKUP_TIME_SECONDS: Gauge = "hearth_last_backup_time_seconds";
    /// The age of the oldest write that is not yet in the archive of `hearth backup follow`, or 0, by the follower's id.
    BACKUP_LAG_SECONDS: Gauge = "hearth_backup_lag_seconds" [follower];
    /// 1 if the last report of a backup follower had an error, which `hearth backup followers` shows, or else 0.
    BACKUP_FOLLOWER_FAILING: Gauge = "hearth_backup_follower_failing" [follower, target];
    /// Users.
    USERS: Gauge = "hearth_users";
    /// Groups.
    GROUPS: Gauge = "hearth_groups";
    /// Chat rooms.
    ROOMS: Gauge = "hearth_rooms";
    /// Uploaded files.
    FILES: Gauge = "hearth_files";
    /// Total size of all uploaded files.
    FILES_BYTES: Gauge = "hearth_files_bytes";
    /// Bytes of uploaded files that this node has `received` from clients or `sent` to them.
    FILE_BYTES_TOTAL: Counter = "hearth_file_bytes_total" [direction];
    /// Uploaded files that this node does not store.
    FILES_MISSING: Gauge = "hearth_files_missing";
    /// Uploaded files on fewer than a majority of the voters. Only the leader counts them; other
    /// nodes report 0.
    FILES_UNDER_REPLICATED: Gauge = "hearth_files_under_replicated";
    /// Local copies of uploaded files that failed verification against their hash.
    FILES_CORRUPT_TOTAL: Counter = "hearth_files_corrupt_total";
    /// Client sessions on all nodes.
    SESSIONS: Gauge = "hearth_sessions";
    /// Client sessions on this node.
    NODE_SESSIONS: Gauge = "hearth_node_sessions";
    /// Memory by the part of the node that holds it. The part `unexplained` is the resident memory
    /// minus all other parts, and includes the replicated state.
    MEMORY_BYTES: Gauge = "hearth_memory_bytes" [part];
    /// The memory that the machine, the container and the process limits allow. Absent if that is not known.
    MEMORY_LIMIT_BYTES: Gauge = "hearth_memory_limit_bytes";
    /// Open connections that count against a limit. `kind` is the configuration section of the ports,
    /// such as `rest` or `xmpp`, followed by `_logins` for the limit on unauthenticated connections.
    OPEN_CONNECTIONS: Gauge = "hearth_open_connections" [kind];
    /// The limit for `hearth_open_connections`.
    MAX_CONNECTIONS: Gauge = "hearth_max_connections" [kind];
    /// CPU time used, user and system.
    PROCESS_CPU_SECONDS_TOTAL: Counter = "process_cpu_seconds_total";
    /// Resident memory.
    PROCESS_RESIDENT_MEMORY_BYTES: Gauge = "process_resident_memory_bytes";
    /// Open file descriptors.
    PROCESS_OPEN_FDS: Gauge = "process_open_fds";
    /// Maximum number of open file descriptors.
    PROCESS_MAX_FDS: Gauge = "process_max_fds";
    /// Threads.
    PROCESS_THREADS: Gauge = "process_threads";
    /// Start time of the process, as a Unix timestamp.
    PROCESS_START_TIME_SECONDS: Gauge = "process_start_time_seconds";
}
