# What `promtool test rules` expects of deploy/alerts.yml.
rule_files: [../../../deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - name: A healthy cluster and its rolling upgrade raise no alert
    interval: 1m
    input_series:
      - {series: 'hearth_build_info{instance="a", version="1"}', values: 1x120}
      - {series: 'hearth_build_info{instance="b", version="1"}', values: 1x60 _x59}
      - {series: 'hearth_build_info{instance="b", version="2"}', values: _x61 1x58}
      - {series: 'hearth_cluster_in_contact{instance="a"}', values: 1x120}
      - {series: 'hearth_cluster_members{instance="a"}', values: 3x120}
      - {series: 'hearth_raft_voters{instance="a"}', values: 3x120}
      - {series: 'hearth_cluster_in_contact{instance="alone"}', values: 1x120}
      - {series: 'hearth_cluster_members{instance="alone"}', values: 1x120}
      - {series: 'hearth_raft_voters{instance="alone"}', values: 1x120}
      - {series: 'hearth_raft_leader_changes_total{instance="a"}', values: 1x60 2x60}
      - {series: 'hearth_health_finding_severity{instance="a", check="replication_lag", node="c"}', values: _x62 2 stale}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="0.01"}', values: 0+100x120}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="1"}', values: 0+100x120}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="+Inf"}', values: 0+100x120}
      - {series: 'hearth_disk_free_bytes{instance="a"}', values: 50000000000-1000000x120}
      - {series: 'hearth_clock_ahead_seconds{instance="a"}', values: 0.1x120}
      - {series: 'process_start_time_seconds{instance="a"}', values: 1x60 2x60}
      - {series: 'process_start_time_seconds{instance="another program"}', values: 1+1x120}
      - {series: 'hearth_rest_requests_total{instance="a", status="200"}', values: 0+1000x120}
      - {series: 'hearth_rest_requests_total{instance="a", status="503"}', values: 0+1x120}
      - {series: 'hearth_bound_hits_total{instance="a", bound="logins"}', values: 0+1x120}
      - {series: 'hearth_xmpp_certificate_end_time_seconds{instance="a"}', values: 2700000x120}
      - {series: 'process_open_fds{instance="a"}', values: 100x120}
      - {series: 'process_max_fds{instance="a"}', values: 1000x120}
      - {series: 'hearth_last_backup_time_seconds{instance="a"}', values: -100000x120}
      - {series: 'hearth_backup_lag_seconds{instance="a", follower="f"}', values: 60x120}
      - {series: 'hearth_webhook_delay_seconds{instance="a", webhook="7"}', values: 500x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="members"}', values: 0x60 3 0x59}
      - {series: 'hearth_health_finding_severity{instance="a", check="federation"}', values: 0x55 1x10 0x53}
      - {series: 'hearth_health_finding_severity{instance="a", check="versions"}', values: 0x50 1x20 0x48}
      - {series: 'hearth_health_finding_severity{instance="a", check="certificate"}', values: 0x120}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 65m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2h}

  - name: Each alert is raised by what it is about
    interval: 1m
    input_series:
      - {series: 'hearth_build_info{job="gone", instance="gone"}', values: 1x10}
      - {series: 'hearth_build_info{instance="a"}', values: 1x120}
      - {series: 'hearth_cluster_in_contact{instance="cut off"}', values: 0x120}
      - {series: 'hearth_cluster_in_contact{instance="a"}', values: 1x120}
      - {series: 'hearth_cluster_members{instance="a"}', values: 2x120}
      - {series: 'hearth_raft_voters{instance="a"}', values: 3x120}
      - {series: 'hearth_raft_leader_changes_total{instance="a"}', values: 0+1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="replication_lag", node="c"}', values: 2x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="connectivity", node="c"}', values: 2x120}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="0.1"}', values: 0+95x120}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="1"}', values: 0+100x120}
      - {series: 'hearth_log_flush_seconds_bucket{instance="a", le="+Inf"}', values: 0+100x120}
      - {series: 'hearth_disk_free_bytes{instance="a"}', values: 50000000000-50000000x120}
      - {series: 'hearth_clock_ahead_seconds{instance="a"}', values: -260000x120}
      - {series: 'process_start_time_seconds{instance="a"}', values: 1+1x120}
      - {series: 'hearth_rest_requests_total{instance="a", status="200"}', values: 0+90x120}
      - {series: 'hearth_rest_requests_total{instance="a", status="500"}', values: 0+10x120}
      - {series: 'hearth_bound_hits_total{instance="a", bound="connections"}', values: 0+1x120}
      - {series: 'hearth_xmpp_certificate_end_time_seconds{instance="a"}', values: 2590000x120}
      - {series: 'process_open_fds{instance="a"}', values: 900x120}
      - {series: 'process_max_fds{instance="a"}', values: 1000x120}
      - {series: 'hearth_last_backup_time_seconds{instance="a"}', values: -200000x120}
      - {series: 'hearth_last_backup_time_seconds{instance="b"}', values: -200000x120}
      - {series: 'hearth_backup_lag_seconds{instance="a", follower="f"}', values: 0+60x120}
      - {series: 'hearth_backup_follower_failing{instance="a", follower="f", target="s3://b"}', values: 1x120}
      - {series: 'hearth_webhook_delay_seconds{instance="a", webhook="7"}', values: 0+60x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="members"}', values: 3x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="clock"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="webhooks"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="federation"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="push"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="ldap_sync"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="workers"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="file_replication"}', values: 2x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="drained"}', values: 2x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="divergence"}', values: 3x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="unlisted_proxy"}', values: 1x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="foreign_cluster"}', values: 3x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="certificate"}', values: 0x120}
      - {series: 'hearth_health_finding_severity{instance="b", check="certificate"}', values: 1x120}
    promql_expr_test:
      - expr: 'count by (alertname, instance, check) (ALERTS{alertstate="firing"})'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="HearthNodeUnreachable"}', value: 1}
          - {labels: '{alertname="HearthDown"}', value: 1}
          - {labels: '{alertname="HearthMaintenanceOverdue"}', value: 1}
          - {labels: '{alertname="HearthLdapSyncFailing"}', value: 1}
          - {labels: '{alertname="HearthHealthWarning", check="workers"}', value: 1}
          - {labels: '{alertname="HearthHealthWarning", check="file_replication"}', value: 1}
          - {labels: '{alertname="HearthHealthCritical", check="divergence"}', value: 1}
          - {labels: '{alertname="HearthNotServing", instance="cut off"}', value: 1}
          - {labels: '{alertname="HearthNoNodeToSpare"}', value: 1}
          - {labels: '{alertname="HearthLeaderChangesOften", instance="a"}', value: 1}
          - {labels: '{alertname="HearthFollowerLags"}', value: 1}
          - {labels: '{alertname="HearthNodeImpaired", check="connectivity"}', value: 1}
          - {labels: '{alertname="HearthClockWrong"}', value: 1}
          - {labels: '{alertname="HearthForeignCluster"}', value: 1}
          - {labels: '{alertname="HearthDiskSlow", instance="a"}', value: 1}
          - {labels: '{alertname="HearthDiskFullSoon", instance="a"}', value: 1}
          - {labels: '{alertname="HearthRestartsOften", instance="a"}', value: 1}
          - {labels: '{alertname="HearthErrors", instance="a"}', value: 1}
          - {labels: '{alertname="HearthLimitReached", instance="a"}', value: 1}
          - {labels: '{alertname="HearthFewFileDescriptors", instance="a"}', value: 1}
          - {labels: '{alertname="HearthBackupOld"}', value: 1}
          - {labels: '{alertname="HearthBackupLags"}', value: 1}
          - {labels: '{alertname="HearthBackupFollowerFails"}', value: 1}
          - {labels: '{alertname="HearthWebhookFails"}', value: 1}
          - {labels: '{alertname="HearthFederationDelayed"}', value: 1}
          - {labels: '{alertname="HearthPushFailing"}', value: 1}
          - {labels: '{alertname="HearthCertificateEndsSoon"}', value: 1}

  - name: A certificate that has expired on all nodes raises each alert once
    interval: 1m
    input_series:
      - {series: 'hearth_health_finding_severity{instance="a", check="certificate", node="a"}', values: 3x120}
      - {series: 'hearth_health_finding_severity{instance="a", check="certificate", node="b"}', values: 3x120}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="HearthHealthCritical"}', value: 1}
          - {labels: '{alertname="HearthCertificateEndsSoon"}', value: 1}

  - name: A pod that comes back with another address raises no alert
    interval: 1m
    input_series:
      - {series: 'hearth_build_info{job="pods", instance="10.0.0.5:9090"}', values: 1x9 stale}
      - {series: 'hearth_build_info{job="pods", instance="10.0.0.9:9090"}', values: _x10 1x120}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 15m}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2h}

  - name: Failing LDAP syncs of an older leader, and a cluster of two voters, raise their alerts
    interval: 1m
    input_series:
      - {series: 'hearth_directory_renewals_total{instance="a", result="failed"}', values: 0+1x120}
      - {series: 'hearth_directory_renewals_total{instance="a", result="success"}', values: 7x120}
      - {series: 'hearth_raft_voters{instance="a"}', values: 2x120}
      - {series: 'hearth_cluster_in_contact{instance="a"}', values: 1x120}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="HearthLdapSyncFailing"}', value: 1}
          - {labels: '{alertname="HearthNoNodeToSpare"}', value: 1}

  - name: A trace export that keeps failing raises an alert, and a single failure does not
    interval: 1m
    input_series:
      - {series: 'hearth_trace_spans_dropped_total{instance="a", reason="export_failed"}', values: 0+5x120}
      - {series: 'hearth_trace_spans_dropped_total{instance="b", reason="export_failed"}', values: 0x50 5x70}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="HearthTracesDropped", instance="a"}', value: 1}

  - name: A stopped backup follower raises one alert within five minutes, and the stale view of a cut-off node raises none
    interval: 1m
    input_series:
      - {series: 'hearth_cluster_in_contact{job="chat", instance="a"}', values: 1x20}
      - {series: 'hearth_cluster_in_contact{job="chat", instance="b"}', values: 1x20}
      - {series: 'hearth_cluster_in_contact{job="chat", instance="cut off"}', values: 0x20}
      - {series: 'hearth_backup_lag_seconds{job="chat", instance="a", follower="stopped"}', values: 0+60x10 stale}
      - {series: 'hearth_backup_lag_seconds{job="chat", instance="b", follower="stopped"}', values: 0+60x10 stale}
      - {series: 'hearth_backup_lag_seconds{job="chat", instance="a", follower="running"}', values: 30x20}
      - {series: 'hearth_backup_lag_seconds{job="chat", instance="cut off", follower="running"}', values: 0+60x20}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="HearthBackupLags"}', eval_time: 3m}
      - expr: 'count by (follower) (ALERTS{alertname="HearthBackupLags", alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{follower="stopped"}', value: 1}
      # The follower has been retired.
      - {expr: 'ALERTS{alertname="HearthBackupLags"}', eval_time: 12m}
