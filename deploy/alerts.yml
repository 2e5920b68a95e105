# Prometheus alerting rules for Hearth. Add this file to `rule_files`. The matching dashboard is grafana.json.
#
# Scrape all nodes, with one `job` per cluster. "critical" means that users are affected, or will be after one more failure.
#
# The first group follows Hearth's own health checks, so its thresholds are those of `hearth cluster status`. Every node
# reports the whole cluster in hearth_health_finding_severity: 1 is a warning, 2 degraded, 3 critical, and the label `node` names
# the node that a finding is about. The second group evaluates other metrics. Most of its rules have a health check too, so
# sites without Prometheus are notified as well.
groups:
  - name: hearth-health-checks
    rules:
      - alert: HearthNodeUnreachable
        expr: max by (job, node) (hearth_health_finding_severity{check="members"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is unreachable"
          description: Bring it back, or remove it from the cluster.

      - alert: HearthNoNodeToSpare
        # Two voters tolerate no failure, even while both are up.
        expr: >-
          max by (job, node) (hearth_health_finding_severity{check="members"}) == 3
          or max by (job) (hearth_raft_voters and hearth_cluster_in_contact == 1) == 2
          or max by (job) (hearth_health_finding_severity{check="redundancy"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The cluster loses its quorum if one more node fails{{ with $labels.node }}, because {{ . }} is unreachable{{ end }}"
          description: Bring back or replace the unreachable nodes, and run at least three voters.

      - alert: HearthForeignCluster
        expr: max by (job) (hearth_health_finding_severity{check="foreign_cluster"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Nodes of two different clusters are running side by side
          description: "Both may accept writes. Keep all data directories; `hearth cluster status` says which cluster is the successor."

      - alert: HearthMaintenanceOverdue
        # A node in maintenance is not reported as unreachable. HearthHealthCritical fires if the quorum depends on its return.
        expr: max by (job, node) (hearth_health_finding_severity{check="drained"}) == 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is not back from maintenance"
          description: "No other node gets its turn. Bring it back, remove it, or allow more time with `hearth cluster drain --node NAME --deadline 2h`."

      - alert: HearthNodeImpaired
        expr: max by (job, check, node) (hearth_health_finding_severity{check=~"connectivity|disk_stall"}) < 3
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} runs, but fails the health check {{ $labels.check }}"
          description: "It cannot stand in for another node. `hearth cluster status` shows the finding."

      - alert: HearthFollowerLags
        expr: max by (job, node) (hearth_health_finding_severity{check="replication_lag"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has replication lag"
          description: It is too slow, or still catching up.

      - alert: HearthClockWrong
        expr: max by (job, node) (hearth_health_finding_severity{check="clock"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} differs from the rest of the cluster"
          description: Synchronize all machines with NTP.

      - alert: HearthCertificateEndsSoon
        # Without the label `node`, because the nodes usually share one certificate.
        expr: max by (job) (hearth_health_finding_severity{check="certificate"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A TLS certificate expires soon or is not valid"
          description: "`hearth cluster status` names the certificate and its nodes. Replace it; Hearth loads it within seconds."

      - alert: HearthWebhookFails
        expr: max by (job) (hearth_health_finding_severity{check="webhooks"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A webhook is disabled or more than 10 minutes behind
          description: "`hearth webhook list` shows its state and last error. Events are kept for seven days."

      - alert: HearthFederationDelayed
        # Earlier than xmpp.server.queue.seconds, after which the messages are returned.
        expr: max by (job) (hearth_health_finding_severity{check="federation"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Messages are waiting for another server
          description: "`hearth federation links` names the domain, and `hearth federation check` finds the step that fails."

      - alert: HearthPushFailing
        expr: max by (job) (hearth_health_finding_severity{check="push"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A push service takes no notifications, so phones are not woken
          description: "`hearth cluster status` names the service. Run `hearth federation check` on its domain."

      - alert: HearthLdapSyncFailing
        # The counter covers a leader whose release has no health checks.
        expr: >-
          max by (job) (hearth_health_finding_severity{check="ldap_sync"}) > 0
          or (sum by (job) (increase(hearth_directory_renewals_total{result!="success"}[10m])) > 0
          unless sum by (job) (increase(hearth_directory_renewals_total{result="success"}[10m])) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: LDAP sync is failing or waits for confirmation
          description: "Users who have left the directory are not locked meanwhile. `hearth cluster status` shows the error."

      - alert: HearthHealthWarning
        # All checks without a rule of their own. Upgrades and restarts raise some of them for a while.
        # A client without credentials can raise unlisted_proxy, so it has no alert.
        expr: >-
          max by (job, check, node)
          (hearth_health_finding_severity{check!~"quorum|members|clock|certificate|webhooks|federation|push|ldap_sync|replication_lag|connectivity|disk_stall|redundancy|elections|server_errors|backup|unlisted_proxy"}) > 0 < 3
          unless max by (job, check, node) (hearth_health_finding_severity{check="drained"}) == 2
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The health check {{ $labels.check }} has found a problem{{ with $labels.node }} on {{ . }}{{ end }}"
          description: "`hearth cluster status` shows the finding."

      - alert: HearthHealthCritical
        # HearthNotServing and HearthNoNodeToSpare cover the quorum and the members.
        expr: >-
          max by (job, check, node) (hearth_health_finding_severity{check!~"quorum|members|foreign_cluster|certificate"}) == 3
          or max by (job, check) (hearth_health_finding_severity{check="certificate"}) == 3
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The health check {{ $labels.check }} is critical{{ with $labels.node }} on {{ . }}{{ end }}"
          description: "`hearth cluster status` shows the finding."

  - name: hearth
    rules:
      - alert: HearthDown
        # By job, because the instance of a pod changes with every restart.
        expr: count by (job) (present_over_time(hearth_build_info[1d])) unless count by (job) (hearth_build_info)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of the cluster can be scraped
          description: All nodes are down, or Prometheus cannot reach them. If the cluster was decommissioned, the alert resolves after a day.

      - alert: HearthNotServing
        expr: hearth_cluster_in_contact == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no contact with a quorum"
          description: The node returns 503 and rejects logins. If this fires for all nodes, the quorum is lost or there is no leader.

      - alert: HearthLeaderChangesOften
        expr: increase(hearth_raft_leader_changes_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader is changing frequently
          description: "{{ $labels.instance }} saw more than five changes in 15 minutes. Check the network between the nodes, and their disk latency."

      - alert: HearthDiskSlow
        # The histogram has only the flushes that have finished.
        expr: >-
          max by (job, instance) (hearth_log_flush_delay_seconds) > 1
          or histogram_quantile(0.99, sum by (job, instance, le) (rate(hearth_log_flush_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "Slow flushes of the log take {{ $value | humanizeDuration }}. Every write waits for a flush."

      - alert: HearthDiskFullSoon
        expr: predict_linear(hearth_disk_free_bytes[6h], 86400) < 0 or hearth_disk_free_bytes < 1e9
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 24 hours"
          description: A node with a full disk stops. Free space outside the data directory, or enlarge the disk.

      - alert: HearthRestartsOften
        expr: changes(process_start_time_seconds[15m]) > 2 and on (job, instance) hearth_build_info
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is crash-looping"
          description: Check its log for the cause.

      - alert: HearthErrors
        # A drained node fails its readiness probe on purpose.
        expr: >-
          sum by (job, instance) (rate(hearth_rest_requests_total{status=~"5..", endpoint!~".*/system/(liveness|readiness).*"}[5m]))
          / sum by (job, instance) (rate(hearth_rest_requests_total{endpoint!~".*/system/(liveness|readiness).*"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          description: These requests returned a 5xx status.

      - alert: HearthLimitReached
        expr: rate(hearth_bound_hits_total{bound!~"body|logins"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached a limit: {{ $labels.bound }}"
          description: Requests are delayed or rejected. The metrics reference describes each limit.

      - alert: HearthFewFileDescriptors
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) hearth_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
          description: At the limit, the node cannot accept connections. Raise LimitNOFILE in the systemd unit.

      - alert: HearthBackupOld
        # All nodes report the same value, which is 0 if there has never been a backup.
        expr: >-
          time() - max by (job) (hearth_last_backup_time_seconds) > 2 * 86400
          or max by (job) (hearth_health_finding_severity{check="backup"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The last backup has failed or is more than two days old, or a backup follower has stopped
          description: "`hearth cluster status` says which. Check the hearth-backup timer or CronJob, or the log of `hearth backup follow`."

      - alert: HearthBackupLags
        # A node that is cut off no longer learns of the follower's progress.
        expr: max by (job, follower) (hearth_backup_lag_seconds and on (job, instance) hearth_cluster_in_contact == 1) > 180
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup {{ $labels.follower }} is {{ $value | humanizeDuration }} behind"
          description: >-
            Newer writes are lost if all nodes are. `hearth backup followers` names the target, and the follower's log has the cause.
            If it was stopped on purpose, run `hearth backup retire {{ $labels.follower }}`.

      - alert: HearthBackupFollowerFails
        expr: max by (job, follower, target) (hearth_backup_follower_failing and on (job, instance) hearth_cluster_in_contact == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup to {{ $labels.target }} is failing"
          description: "`hearth backup followers` shows the error. The archive may lack recent writes, or keep data that has expired."

      - alert: HearthTracesDropped
        expr: rate(hearth_trace_spans_dropped_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot export its traces: {{ $labels.reason }}"
          description: The OpenTelemetry collector is down, too slow or rejects them. The node's log has the cause.
