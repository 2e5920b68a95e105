# Alerts about Hearth for Prometheus, beside the dashboard grafana.json. Name this file under `rule_files`.
#
# They need the metrics of all nodes, with one `job` for each cluster. "critical" means that users are affected or will be
# by the next failure.
#
# The first group follows Hearth's own health checks, so its thresholds are those of `hearth cluster status`. Every node
# reports the whole cluster in hearth_health_check_severity: 1 is a warning, 2 degraded, 3 critical. The second group has
# what a node cannot know: trends, and that it is down.
groups:
  - name: hearth-health-checks
    rules:
      - alert: HearthNodeUnreachable
        expr: max by (job) (hearth_health_check_severity{check="members"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A member of the cluster is unreachable
          description: "`hearth cluster status` names it. Bring it back, or remove it from the cluster."

      - alert: HearthNoNodeToSpare
        # Two voters have no node to spare even while both are up.
        expr: >-
          max by (job) (hearth_health_check_severity{check="members"}) == 3
          or max by (job) (hearth_raft_voters and hearth_cluster_in_contact == 1) == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The cluster loses its quorum if one more node fails
          description: Bring back or replace the unreachable nodes, and run at least three voters.

      - alert: HearthClockWrong
        expr: max by (job) (hearth_health_check_severity{check="clock"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The clock of a node differs from the rest of the cluster
          description: "`hearth cluster status` names the node. Synchronize all machines with NTP."

      - alert: HearthCertificateEndsSoon
        expr: max by (job) (hearth_health_check_severity{check="certificate"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The XMPP certificate of a node expires soon or is not valid
          description: "`hearth cluster status` names the node and the file. Replace the file; Hearth reloads it within seconds."

      - alert: HearthWebhookFails
        expr: max by (job) (hearth_health_check_severity{check="webhooks"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A webhook is disabled or more than 10 minutes behind
          description: "`hearth webhook list` shows its state and last error. Events are kept for seven days."

      - alert: HearthLdapSyncFailing
        # The counter covers a leader whose release has no health checks.
        expr: >-
          max by (job) (hearth_health_check_severity{check="ldap_sync"}) > 0
          or (sum by (job) (increase(hearth_directory_renewals_total{result!="success"}[10m])) > 0
          unless sum by (job) (increase(hearth_directory_renewals_total{result="success"}[10m])) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: LDAP sync is failing or waits for confirmation
          description: "Users who have left the directory are not locked meanwhile. `hearth cluster status` shows the error."

      - alert: HearthHealthWarning
        # All checks without a rule of their own. Upgrades and restarts raise some of them for a while.
        expr: >-
          max by (job, check)
          (hearth_health_check_severity{check!~"quorum|members|clock|certificate|webhooks|ldap_sync"}) > 0 < 3
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The health check {{ $labels.check }} has found a problem"
          description: "`hearth cluster status` shows the finding."

      - alert: HearthHealthCritical
        # HearthNotServing and HearthNoNodeToSpare cover the quorum and the members.
        expr: max by (job, check) (hearth_health_check_severity{check!~"quorum|members"}) == 3
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The health check {{ $labels.check }} is critical"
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
          description: All nodes are down, or Prometheus cannot reach them. If the cluster was shut down for good, the alert ends in a day.

      - alert: HearthNotServing
        expr: hearth_cluster_in_contact == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no contact with a majority"
          description: The node answers 503 and takes no logins. If all nodes say so, the majority is lost or there is no leader.

      - alert: HearthLeaderChangesOften
        expr: increase(hearth_raft_leader_changes_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader changes again and again
          description: "{{ $labels.instance }} saw more than five changes in 15 minutes. Look at the network between the nodes, and at their disks."

      - alert: HearthFollowerLags
        expr: hearth_raft_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} does not keep up"
          description: "It lacks {{ $value }} entries of the log. It is down, cut off or too slow."

      - alert: HearthDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(hearth_log_flush_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "One write in a hundred takes {{ $value | humanizeDuration }} or more, and every change waits for it."

      - alert: HearthDiskFullSoon
        expr: predict_linear(hearth_disk_free_bytes[6h], 86400) < 0 or hearth_disk_free_bytes < 1e9
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within a day"
          description: A node with a full disk stops. Make room outside the data directory, or give it a larger disk.

      - alert: HearthRestartsOften
        expr: changes(process_start_time_seconds[15m]) > 2 and on (job, instance) hearth_build_info
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          description: Its log says why it ends.

      - alert: HearthErrors
        expr: >-
          sum by (job, instance) (rate(hearth_rest_requests_total{status=~"5.."}[5m]))
          / sum by (job, instance) (rate(hearth_rest_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          description: These are answers from 500 upwards, which are not the caller's fault.

      - alert: HearthLimitReached
        expr: rate(hearth_bound_hits_total{bound!~"body|logins"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is at a limit: {{ $labels.bound }}"
          description: Callers wait or are refused. The page on metrics says what each limit means.

      - alert: HearthFewFileDescriptors
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) hearth_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
          description: Without free ones it takes no connections. Raise LimitNOFILE in the service.

      - alert: HearthBackupOld
        # All nodes say the same. Without any backup it is 0.
        expr: time() - max by (job) (hearth_last_backup_time_seconds) > 2 * 86400
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: There is no backup of the last two days
          description: "`hearth backup` makes one. The timer hearth-backup or the CronJob does it each night; look why it failed."
