# Alerts on the metrics of docs/reference/metrics.md, with the labels that this chart's PodMonitors give them. In the operator's metrics,
# `namespace` and `name` identify a RaftCluster. In a member's metrics, `namespace`, `pod` and `raftbase_cluster` identify it.
# The chart replaces `docs` in each runbook_url with its docsUrl.
groups:
- name: raftbase.clusters
  rules:
    - alert: RaftbaseNoQuorum
      expr: max by (namespace, name) (raftbase_operator_cluster_quorum_margin) < 0
      for: 30s
      labels:
        severity: critical
      annotations:
        summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has lost its majority
        description: Writes and linearizable reads have stopped. Nothing is lost; bring members back.
        runbook_url: docs/alerts.md#raftbasenoquorum
    - alert: RaftbaseQuorumMarginZero
      # This applies only to clusters that can lose a member. A single-member cluster never has a margin.
      expr: >-
        max by (namespace, name) (raftbase_operator_cluster_quorum_margin) == 0
        and on (namespace, name)
        max by (namespace, name) (sum without (role) (raftbase_operator_cluster_members)) > 2
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot tolerate another failure
        description: Only a bare majority of the voters is healthy. One more failure stops writes.
        runbook_url: docs/alerts.md#raftbasequorummarginzero
    - alert: RaftbaseMemberDown
      expr: >-
        max by (namespace, name) (
          raftbase_operator_cluster_members{role=~"Parked|Unknown"}
        ) > 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is not participating
        description: >-
          For five minutes a member has not answered, or is parked. `kubectl describe raftclusters -A` says which and why.
        runbook_url: docs/alerts.md#raftbasememberdown
    - alert: RaftbasePoorPlacement
      expr: max by (namespace, name) (raftbase_operator_cluster_placement_info{could_survive=~"Node|Zone"}) > 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: One node or zone can stop RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
        description: >-
          It holds a majority of the members, although there are other nodes. Move the member that the event PoorPlacement
          names, or set spec.selfHeal.moveMembers.
        runbook_url: docs/alerts.md#raftbasepoorplacement
    - alert: RaftbaseLearnerStuck
      expr: max by (namespace, name) (raftbase_operator_cluster_members{role=~"Learner|Joining"}) > 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does not become a voter
        description: For half an hour it has been a learner, or its pod has not come up.
        runbook_url: docs/alerts.md#raftbaselearnerstuck
    - alert: RaftbaseOperationStalled
      expr: >-
        max by (namespace, name) (
          raftbase_operator_cluster_condition{type="Progressing", reason="Stalled"}
        ) > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: An operation on RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is stalled
        description: One step takes longer than its deadline. The condition Progressing says which and why.
        runbook_url: docs/alerts.md#raftbaseoperationstalled
    - alert: RaftbaseCertificatesNotRenewed
      expr: >-
        max by (namespace, name) (
          raftbase_operator_cluster_condition{
            type="TLSReady",
            reason=~"Expiring|IssuerNotReady|CertificateInvalid|AuthorityDamaged|Forbidden|NameConflict"
          }
        ) > 0
      for: 60m
      labels:
        severity: warning
      annotations:
        summary: Certificates of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot be renewed
        description: The current certificates work until they expire. The condition TLSReady names the cause.
        runbook_url: docs/alerts.md#raftbasecertificatesnotrenewed
    - alert: RaftbaseClusterCertificateExpiring
      # Every certificate is renewed at two thirds of its lifetime. The rule uses the dates of the certificate in use,
      # so it also fires while the operator is not reconciling the cluster.
      expr: >-
        (
          min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds) - time()
        ) / (
          min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds)
          - min by (namespace, name, role) (raftbase_operator_cluster_certificate_start_timestamp_seconds)
        ) < 0.1
      for: 10m
      labels:
        severity: critical
      annotations:
        summary: The {{ $labels.role }} certificate of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is about to expire
        description: Less than a tenth of its lifetime is left. New connections fail once it expires.
        runbook_url: docs/alerts.md#raftbaseclustercertificateexpiring
    - alert: RaftbaseOldCAExpiring
      expr: >-
        max by (namespace, name) (
          raftbase_operator_cluster_condition{type="TLSReady", reason="OldCAExpiring"}
        ) > 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: An old CA certificate of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} expires soon
        description: Clients that have not read the renewed ca.crt will fail. The condition TLSReady gives the date.
        runbook_url: docs/alerts.md#raftbaseoldcaexpiring
    - alert: RaftbaseClientCertificateExpiring
      # The operator decides, because it knows which certificates it has only just renewed.
      expr: max by (namespace, name, user) (raftbase_operator_cluster_expiring_user_info) == 1
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: User {{ $labels.user }} of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} still uses a certificate that expires soon
        description: Its program cannot reconnect after the expiry. The notice ClientCertificateExpiring gives the date.
        runbook_url: docs/alerts.md#raftbaseclientcertificateexpiring
    - alert: RaftbaseBackupFailed
      expr: >-
        max by (namespace, name, reason) (
          raftbase_operator_cluster_backup_health_info{reason=~"BackupFailed|VerifyFailed|InvalidSchedule"}
        ) > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: The newest backup of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has failed
        description: The reason is {{ $labels.reason }}. The condition BackupHealthy names the cause and the remedy.
        runbook_url: docs/alerts.md#raftbasebackupfailed
    - alert: RaftbaseBackupLate
      # The second part detects a schedule that the operator does not run, and whose status therefore never changes.
      expr: >-
        max by (namespace, name) (raftbase_operator_cluster_backup_health_info{reason="Overdue"}) > 0
        or
        time() - min by (namespace, name) (raftbase_operator_cluster_next_backup_timestamp_seconds) > 900
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: A scheduled backup of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is late
        description: A run was missed, or has not completed in time. `kubectl get raftbackups -A` says what it waits for.
        runbook_url: docs/alerts.md#raftbasebackuplate
    - alert: RaftbaseArchiveLate
      expr: >-
        max by (namespace, name) (
          raftbase_operator_cluster_condition{type="ArchiveHealthy", reason=~"ArchiveLate|ArchiverDown|ArchiveFailing|ArchiveUnsupported"}
        ) > 0
      for: 2m
      labels:
        severity: warning
      annotations:
        summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is late or failing
        description: Recent changes may be missing from it. The condition ArchiveHealthy names the cause and the remedy.
        runbook_url: docs/alerts.md#raftbasearchivelate
    - alert: RaftbaseArchiveGap
      expr: >-
        time() - max by (namespace, name) (raftbase_operator_cluster_archive_last_gap_timestamp_seconds) < 6 * 3600
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has a new gap
        description: The span in status.archive.lastGap cannot be restored.
        runbook_url: docs/alerts.md#raftbasearchivegap
    - alert: RaftbaseArchiveClockSkew
      expr: >-
        max by (namespace, name) (raftbase_operator_cluster_condition{type="ArchiveHealthy", reason="ClockSkew"}) > 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The clocks of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} and its archiver differ
        description: A restore to a time may miss by the difference. Synchronize the clocks of the nodes.
        runbook_url: docs/alerts.md#raftbasearchiveclockskew
- name: raftbase.members
  rules:
    - alert: RaftbaseLeaderFlapping
      expr: max by (namespace, raftbase_cluster) (increase(raftbase_raft_leader_changes_total[10m])) > 4
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} changes its leader often
        description: 'The leader changed {{ $value | humanize }} times in ten minutes. Disks, CPU or network are too slow for its timeouts.'
        runbook_url: docs/alerts.md#raftbaseleaderflapping
    - alert: RaftbaseNoLeader
      expr: max by (namespace, raftbase_cluster) (raftbase_raft_has_leader_bool) == 0
      for: 30s
      labels:
        severity: critical
      annotations:
        summary: No member of RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} knows a leader
        description: The members' own metrics report no leader. Writes have stopped.
        runbook_url: docs/alerts.md#raftbasenoleader
    - alert: RaftbaseStateDiverged
      expr: max by (namespace, pod) (increase(raftbase_node_state_checks_total{result=~"diverged|disputed"}[1h])) > 0
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: Member {{ $labels.namespace }}/{{ $labels.pod }} has diverged from its peers
        description: A member in the minority has stopped serving. Without a majority, writes have stopped.
        runbook_url: docs/alerts.md#raftbasestatediverged
    - alert: RaftbaseNoSpace
      expr: max by (namespace, pod) (raftbase_node_no_space_bool) == 1
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: Member {{ $labels.namespace }}/{{ $labels.pod }} rejects writes for lack of space
        description: Its disk is full, or the state has reached its quota. Reads still work.
        runbook_url: docs/alerts.md#raftbasenospace
    - alert: RaftbaseStorageNearFull
      expr: >-
        min by (namespace, pod) (raftbase_node_disk_free_bytes / raftbase_node_disk_size_bytes) < 0.15
        or
        min by (namespace, pod) (1 - raftbase_node_quota_used_bytes / raftbase_node_quota_bytes) < 0.15
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The volume or the quota of member {{ $labels.namespace }}/{{ $labels.pod }} is nearly used up
        description: '{{ $value | humanizePercentage }} of it is left. Writes are rejected when it runs out.'
        runbook_url: docs/alerts.md#raftbasestoragenearfull
    - alert: RaftbaseDiskFsyncSlow
      expr: >-
        histogram_quantile(0.99, sum by (namespace, pod, le) (rate(raftbase_wal_flush_seconds_bucket[5m]))) > 0.5
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The disk of member {{ $labels.namespace }}/{{ $labels.pod }} is slow
        description: The 99th percentile of fsync latency is {{ $value | humanizeDuration }}.
        runbook_url: docs/alerts.md#raftbasediskfsyncslow
    - alert: RaftbaseMemberSlow
      # The average keeps a short recovery from restarting the wait.
      expr: max by (namespace, pod) (avg_over_time(raftbase_node_slow_bool[5m])) > 0.5
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: Member {{ $labels.namespace }}/{{ $labels.pod }} is much slower than its peers
        description: Its network or CPU delays the requests that pass through it.
        runbook_url: docs/alerts.md#raftbasememberslow
    - alert: RaftbaseCertificateExpiring
      # The operator renews a 90-day certificate after 60 days, so fewer than 14 days left means that renewal is blocked.
      # Only RaftbaseClusterCertificateExpiring covers certificates whose whole lifetime is not much longer than that.
      expr: >-
        min by (namespace, raftbase_cluster, pod, use) (raftbase_tls_certificate_expiry_seconds) - time() < 1209600
        unless on (namespace, raftbase_cluster)
        label_replace(
          raftbase_operator_cluster_certificate_expiry_timestamp_seconds{role=~"peer|server"}
          - raftbase_operator_cluster_certificate_start_timestamp_seconds < 3888000,
          "raftbase_cluster", "$1", "name", "(.+)"
        )
      for: 60m
      labels:
        severity: warning
      annotations:
        summary: The {{ $labels.use }} certificate of member {{ $labels.namespace }}/{{ $labels.pod }} expires soon
        description: It is valid for {{ $value | humanizeDuration }} more, and should have been renewed by now.
        runbook_url: docs/alerts.md#raftbasecertificateexpiring
    - alert: RaftbaseBackupOverdue
      # This applies only to clusters that are backed up: a snapshot was read within the last week, but none for a day.
      # A schedule has its own times, and RaftbaseBackupLate covers it.
      expr: >-
        sum by (namespace, raftbase_cluster) (
          increase(raftbase_rest_requests_total{route="/v1/snapshot",result="2xx"}[25h])
          or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[25h])
        ) == 0
        and
        sum by (namespace, raftbase_cluster) (
          increase(raftbase_rest_requests_total{route="/v1/snapshot",result="2xx"}[8d])
          or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[8d])
        ) > 0
        unless on (namespace, raftbase_cluster)
        label_replace(raftbase_operator_cluster_backup_schedule_info, "raftbase_cluster", "$1", "name", "(.+)")
      for: 60m
      labels:
        severity: warning
      annotations:
        summary: Nobody has taken a snapshot of RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }} for a day
        description: The last one is older than 25 hours, though there was one within the last week.
        runbook_url: docs/alerts.md#raftbasebackupoverdue
- name: raftbase.programs
  rules:
    - alert: RaftbaseProgramArchiveLate
      # The instances take turns at archiving, so the wait must not depend on one of them.
      expr: >-
        max by (namespace, job) (raftbase_archive_lag_seconds) > 120
        or max by (namespace, job) (raftbase_archive_failing_tasks) > 0
        or max by (namespace, job) (raftbase_archive_needs_base) > 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: The archive of the job {{ $labels.job }} is late or failing
        description: Recent changes may be missing from it. `npx raftbase status` in an instance names the cause and the remedy.
        runbook_url: docs/alerts.md#raftbaseprogramarchivelate
- name: raftbase.operator
  rules:
    - alert: RaftbaseOperatorNotLeading
      expr: (max(raftbase_operator_leader) or vector(0)) < 1
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: No raftbase operator is active
        description: Clusters keep running, but failed members are not replaced and RaftClusters are not reconciled.
        runbook_url: docs/alerts.md#raftbaseoperatornotleading
    - alert: RaftbaseWatchStale
      expr: max by (pod, kind) (raftbase_operator_informer_last_event_age_seconds) > 900
      for: 2m
      labels:
        severity: warning
      annotations:
        summary: The operator has received no updates for {{ $labels.kind }} objects for {{ $value | humanizeDuration }}
        description: Its cache may be stale. Check its log and the API server.
        runbook_url: docs/alerts.md#raftbasewatchstale
    - alert: RaftbaseStatusStale
      expr: max by (namespace, name) (raftbase_operator_cluster_status_overdue_seconds) > 300
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: The status of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is out of date
        description: The operator has been unable to renew it for five minutes, so the alerts that read it may stay silent.
        runbook_url: docs/alerts.md#raftbasestatusstale
    - alert: RaftbaseOperatorQueueSlow
      expr: histogram_quantile(0.9, sum by (le) (rate(raftbase_operator_workqueue_latency_seconds_bucket[5m]))) > 5
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: The raftbase operator cannot keep up with its clusters
        description: A tenth of the reconciles wait more than five seconds to start, so failures are noticed late.
        runbook_url: docs/alerts.md#raftbaseoperatorqueueslow
