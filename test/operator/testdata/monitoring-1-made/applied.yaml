apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: demo
  namespace: prod
  labels:
    release: prometheus
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: d8a33263b2f96920
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbase
      raftbase.io/cluster: demo
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - sourceLabels:
            - __meta_kubernetes_pod_label_raftbase_io_cluster
          targetLabel: raftbase_cluster
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: demo
  namespace: prod
  labels:
    app.kubernetes.io/name: raftbase
    raftbase.io/cluster: demo
    app.kubernetes.io/instance: demo
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/part-of: raftbase
    app.kubernetes.io/managed-by: raftbase-operator
  ownerReferences:
    - apiVersion: raftbase.io/v1alpha1
      kind: RaftCluster
      name: demo
      uid: 9c1e3b52-70a1-4c5f-8f0e-0242ac120002
      controller: true
      blockOwnerDeletion: true
  annotations:
    raftbase.io/applied: ce25a6bfdafdcf05
spec:
  groups:
    - name: raftbase.clusters
      rules:
        - alert: RaftbaseNoQuorum
          expr: max by (namespace, name)
            (raftbase_operator_cluster_quorum_margin{namespace="prod",name="demo"})
            < 0
          for: 30s
          labels:
            severity: critical
          annotations:
            summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has lost its
              majority
            description: Writes and linearizable reads have stopped. Nothing is lost; bring
              members back.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasenoquorum
        - alert: RaftbaseQuorumMarginZero
          expr: max by (namespace, name)
            (raftbase_operator_cluster_quorum_margin{namespace="prod",name="demo"})
            == 0 and on (namespace, name) max by (namespace, name) (sum without
            (role)
            (raftbase_operator_cluster_members{namespace="prod",name="demo"})) >
            2
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot tolerate
              another failure
            description: Only a bare majority of the voters is healthy. One more failure
              stops writes.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasequorummarginzero
        - alert: RaftbaseMemberDown
          expr: >-
            max by (namespace, name) (
              raftbase_operator_cluster_members{namespace="prod",name="demo",role=~"Parked|Unknown"}
            ) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} is
              not participating
            description: For five minutes a member has not answered, or is parked. `kubectl
              describe raftclusters -A` says which and why.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasememberdown
        - alert: RaftbasePoorPlacement
          expr: max by (namespace, name)
            (raftbase_operator_cluster_placement_info{namespace="prod",name="demo",could_survive=~"Node|Zone"})
            > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: One node or zone can stop RaftCluster {{ $labels.namespace }}/{{
              $labels.name }}
            description: It holds a majority of the members, although there are other nodes.
              Move the member that the event PoorPlacement names, or set
              spec.selfHeal.moveMembers.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasepoorplacement
        - alert: RaftbaseLearnerStuck
          expr: max by (namespace, name)
            (raftbase_operator_cluster_members{namespace="prod",name="demo",role=~"Learner|Joining"})
            > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: A member of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does
              not become a voter
            description: For half an hour it has been a learner, or its pod has not come up.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaselearnerstuck
        - alert: RaftbaseOperationStalled
          expr: >-
            max by (namespace, name) (
              raftbase_operator_cluster_condition{namespace="prod",name="demo",type="Progressing", reason="Stalled"}
            ) > 0
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: An operation on RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
              is stalled
            description: One step takes longer than its deadline. The condition Progressing
              says which and why.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaseoperationstalled
        - alert: RaftbaseCertificatesNotRenewed
          expr: >-
            max by (namespace, name) (
              raftbase_operator_cluster_condition{namespace="prod",name="demo",
                type="TLSReady",
                reason=~"Expiring|IssuerNotReady|CertificateInvalid|AuthorityDamaged|Forbidden|NameConflict"
              }
            ) > 0
          for: 60m
          labels:
            severity: warning
          annotations:
            summary: Certificates of RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
              cannot be renewed
            description: The current certificates work until they expire. The condition
              TLSReady names the cause.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasecertificatesnotrenewed
        - alert: RaftbaseClusterCertificateExpiring
          expr: >-
            (
              min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds{namespace="prod",name="demo"}) - time()
            ) / (
              min by (namespace, name, role) (raftbase_operator_cluster_certificate_expiry_timestamp_seconds{namespace="prod",name="demo"})
              - min by (namespace, name, role) (raftbase_operator_cluster_certificate_start_timestamp_seconds{namespace="prod",name="demo"})
            ) < 0.1
          for: 10m
          labels:
            severity: critical
          annotations:
            summary: The {{ $labels.role }} certificate of RaftCluster {{ $labels.namespace
              }}/{{ $labels.name }} is about to expire
            description: Less than a tenth of its lifetime is left. New connections fail
              once it expires.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaseclustercertificateexpiring
        - alert: RaftbaseOldCAExpiring
          expr: >-
            max by (namespace, name) (
              raftbase_operator_cluster_condition{namespace="prod",name="demo",type="TLSReady", reason="OldCAExpiring"}
            ) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: An old CA certificate of RaftCluster {{ $labels.namespace }}/{{
              $labels.name }} expires soon
            description: Clients that have not read the renewed ca.crt will fail. The
              condition TLSReady gives the date.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaseoldcaexpiring
        - alert: RaftbaseClientCertificateExpiring
          expr: max by (namespace, name, user)
            (raftbase_operator_cluster_expiring_user_info{namespace="prod",name="demo"})
            == 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: User {{ $labels.user }} of RaftCluster {{ $labels.namespace }}/{{
              $labels.name }} still uses a certificate that expires soon
            description: Its program cannot reconnect after the expiry. The notice
              ClientCertificateExpiring gives the date.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaseclientcertificateexpiring
        - alert: RaftbaseBackupFailed
          expr: >-
            max by (namespace, name, reason) (
              raftbase_operator_cluster_backup_health_info{namespace="prod",name="demo",reason=~"BackupFailed|VerifyFailed|InvalidSchedule"}
            ) > 0
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: The newest backup of RaftCluster {{ $labels.namespace }}/{{
              $labels.name }} has failed
            description: The reason is {{ $labels.reason }}. The condition BackupHealthy
              names the cause and the remedy.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasebackupfailed
        - alert: RaftbaseBackupLate
          expr: max by (namespace, name)
            (raftbase_operator_cluster_backup_health_info{namespace="prod",name="demo",reason="Overdue"})
            > 0 or time() - min by (namespace, name)
            (raftbase_operator_cluster_next_backup_timestamp_seconds{namespace="prod",name="demo"})
            > 900
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: A scheduled backup of RaftCluster {{ $labels.namespace }}/{{
              $labels.name }} is late
            description: A run was missed, or has not completed in time. `kubectl get
              raftbackups -A` says what it waits for.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasebackuplate
        - alert: RaftbaseArchiveLate
          expr: >-
            max by (namespace, name) (
              raftbase_operator_cluster_condition{namespace="prod",name="demo",type="ArchiveHealthy", reason=~"ArchiveLate|ArchiverDown|ArchiveFailing|ArchiveUnsupported"}
            ) > 0
          for: 2m
          labels:
            severity: warning
          annotations:
            summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
              is late or failing
            description: Recent changes may be missing from it. The condition ArchiveHealthy
              names the cause and the remedy.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasearchivelate
        - alert: RaftbaseArchiveGap
          expr: time() - max by (namespace, name)
            (raftbase_operator_cluster_archive_last_gap_timestamp_seconds{namespace="prod",name="demo"})
            < 6 * 3600
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: The archive of RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
              has a new gap
            description: The span in status.archive.lastGap cannot be restored.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasearchivegap
        - alert: RaftbaseArchiveClockSkew
          expr: max by (namespace, name)
            (raftbase_operator_cluster_condition{namespace="prod",name="demo",type="ArchiveHealthy",
            reason="ClockSkew"}) > 0
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The clocks of RaftCluster {{ $labels.namespace }}/{{ $labels.name }}
              and its archiver differ
            description: A restore to a time may miss by the difference. Synchronize the
              clocks of the nodes.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasearchiveclockskew
    - name: raftbase.members
      rules:
        - alert: RaftbaseLeaderFlapping
          expr: max by (namespace, raftbase_cluster)
            (increase(raftbase_raft_leader_changes_total{namespace="prod",raftbase_cluster="demo"}[10m]))
            > 4
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: RaftCluster {{ $labels.namespace }}/{{ $labels.raftbase_cluster }}
              changes its leader often
            description: The leader changed {{ $value | humanize }} times in ten minutes.
              Disks, CPU or network are too slow for its timeouts.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbaseleaderflapping
        - alert: RaftbaseNoLeader
          expr: max by (namespace, raftbase_cluster)
            (raftbase_raft_has_leader_bool{namespace="prod",raftbase_cluster="demo"})
            == 0
          for: 30s
          labels:
            severity: critical
          annotations:
            summary: No member of RaftCluster {{ $labels.namespace }}/{{
              $labels.raftbase_cluster }} knows a leader
            description: The members' own metrics report no leader. Writes have stopped.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasenoleader
        - alert: RaftbaseStateDiverged
          expr: max by (namespace, pod)
            (increase(raftbase_node_state_checks_total{namespace="prod",raftbase_cluster="demo",result=~"diverged|disputed"}[1h]))
            > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Member {{ $labels.namespace }}/{{ $labels.pod }} has diverged from its
              peers
            description: A member in the minority has stopped serving. Without a majority,
              writes have stopped.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasestatediverged
        - alert: RaftbaseNoSpace
          expr: max by (namespace, pod)
            (raftbase_node_no_space_bool{namespace="prod",raftbase_cluster="demo"})
            == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: Member {{ $labels.namespace }}/{{ $labels.pod }} rejects writes for
              lack of space
            description: Its disk is full, or the state has reached its quota. Reads still
              work.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasenospace
        - alert: RaftbaseStorageNearFull
          expr: min by (namespace, pod)
            (raftbase_node_disk_free_bytes{namespace="prod",raftbase_cluster="demo"}
            /
            raftbase_node_disk_size_bytes{namespace="prod",raftbase_cluster="demo"})
            < 0.15 or min by (namespace, pod) (1 -
            raftbase_node_quota_used_bytes{namespace="prod",raftbase_cluster="demo"}
            /
            raftbase_node_quota_bytes{namespace="prod",raftbase_cluster="demo"})
            < 0.15
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The volume or the quota of member {{ $labels.namespace }}/{{
              $labels.pod }} is nearly used up
            description: "{{ $value | humanizePercentage }} of it is left. Writes are
              rejected when it runs out."
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasestoragenearfull
        - alert: RaftbaseDiskFsyncSlow
          expr: histogram_quantile(0.99, sum by (namespace, pod, le)
            (rate(raftbase_wal_flush_seconds_bucket{namespace="prod",raftbase_cluster="demo"}[5m])))
            > 0.5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: The disk of member {{ $labels.namespace }}/{{ $labels.pod }} is slow
            description: The 99th percentile of fsync latency is {{ $value |
              humanizeDuration }}.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasediskfsyncslow
        - alert: RaftbaseMemberSlow
          expr: max by (namespace, pod)
            (avg_over_time(raftbase_node_slow_bool{namespace="prod",raftbase_cluster="demo"}[5m]))
            > 0.5
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: Member {{ $labels.namespace }}/{{ $labels.pod }} is much slower than
              its peers
            description: Its network or CPU delays the requests that pass through it.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasememberslow
        - alert: RaftbaseCertificateExpiring
          expr: |-
            min by (namespace, raftbase_cluster, pod, use) (raftbase_tls_certificate_expiry_seconds{namespace="prod",raftbase_cluster="demo"}) - time() < 1209600 unless on (namespace, raftbase_cluster) label_replace(
              raftbase_operator_cluster_certificate_expiry_timestamp_seconds{namespace="prod",name="demo",role=~"peer|server"}
              - raftbase_operator_cluster_certificate_start_timestamp_seconds{namespace="prod",name="demo"} < 3888000,
              "raftbase_cluster", "$1", "name", "(.+)"
            )
          for: 60m
          labels:
            severity: warning
          annotations:
            summary: The {{ $labels.use }} certificate of member {{ $labels.namespace }}/{{
              $labels.pod }} expires soon
            description: It is valid for {{ $value | humanizeDuration }} more, and should
              have been renewed by now.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasecertificateexpiring
        - alert: RaftbaseBackupOverdue
          expr: |-
            sum by (namespace, raftbase_cluster) (
              increase(raftbase_rest_requests_total{namespace="prod",raftbase_cluster="demo",route="/v1/snapshot",result="2xx"}[25h])
              or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[25h])
            ) == 0 and sum by (namespace, raftbase_cluster) (
              increase(raftbase_rest_requests_total{namespace="prod",raftbase_cluster="demo",route="/v1/snapshot",result="2xx"}[8d])
              or increase(grpc_server_handled_total{grpc_method="Snapshot",grpc_code="OK"}[8d])
            ) > 0 unless on (namespace, raftbase_cluster) label_replace(raftbase_operator_cluster_backup_schedule_info{namespace="prod",name="demo"}, "raftbase_cluster", "$1", "name", "(.+)")
          for: 60m
          labels:
            severity: warning
          annotations:
            summary: Nobody has taken a snapshot of RaftCluster {{ $labels.namespace }}/{{
              $labels.raftbase_cluster }} for a day
            description: The last one is older than 25 hours, though there was one within
              the last week.
            runbook_url: https://git.example.org/raftbase/docs/alerts.md#raftbasebackupoverdue
