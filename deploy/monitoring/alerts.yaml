# docs/guides/alerts.md has the runbooks. tests/generated/alerts-test.yaml tests them.
# Another operator may lead at any time, and its samples have another label `pod`: `max by` keeps alerts as they are.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  groups:
    - name: quorate
      rules:
        - alert: QuorateDown
          expr: absent(quorate_leader == 1)
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No Quorate operator is active. Groups keep serving, but cannot fail over.
            description: >-
              Statuses are stale, and nothing is repaired or failed over until an operator runs.
              Start with: kubectl quorate status -A
            runbook_url: docs/guides/alerts.md#quoratedown
        - alert: QuorateGroupUnattended
          expr: |
            max by (namespace, group) (
              quorate_group_condition{type="Ready"} == 0 unless on (namespace, group) quorate_group_condition{type="FailoverReady"}
                or time() - quorate_group_observed_timestamp_seconds > 120
            )
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: Quorate is not managing group {{ $labels.namespace }}/{{ $labels.group }}, so it cannot fail over.
            description: >-
              Usually Quorate cannot connect to the instances, or cannot read the object. Clients may be unaffected.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorategroupunattended
        - alert: QuorateGroupUnavailable
          expr: |
            max by (namespace, group) (quorate_group_condition{type="Available", reason!~"ReadOnly|DatabasesRestoring|Hibernating|Hibernated|Waking"} == 0)
              unless on (namespace, group) quorate_group_condition{type="Ready", reason=~"WaitingForPods|SettingUp|CreatingGroup"}
              unless on (namespace, group) quorate_group_condition{type="Imported", reason=~"Restoring|Following|WaitingForFile|LogChainBroken|ImportFailed|Store.*|Unsupported"}
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: Clients cannot write to group {{ $labels.namespace }}/{{ $labels.group }}.
            description: >-
              The group has no primary, or its primary cannot commit.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorategroupunavailable
        - alert: QuorateFailoverBlocked
          expr: max by (namespace, group) (quorate_group_condition{type="FailoverBlocked"} == 1)
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: Group {{ $labels.namespace }}/{{ $labels.group }} has lost its primary, and Quorate cannot fail over automatically.
            description: >-
              No replica is known to have every commit, or the spec forbids the failover.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratefailoverblocked
        - alert: QuoratePrimaryUnreachable
          expr: max by (namespace, group) (quorate_group_condition{type="Ready", reason="PrimaryUnreachable"} == 0)
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: Quorate cannot reach the primary of group {{ $labels.namespace }}/{{ $labels.group }}, but another replica can. Clients may be affected too.
            description: >-
              Quorate does not replace a primary that its secondaries still follow.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateprimaryunreachable
        - alert: QuorateNeedsAPerson
          expr: max by (namespace, group) (quorate_group_condition{type="Stalled"} == 1)
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: Reconciliation of group {{ $labels.namespace }}/{{ $labels.group }} is stalled and needs an administrator.
            description: >-
              Quorate cannot go on by itself.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateneedsaperson
        - alert: QuorateNotReady
          expr: max by (namespace, group) (quorate_group_condition{type="Ready", reason!~"ReadOnly|Importing|Hibernated"} == 0)
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Group {{ $labels.namespace }}/{{ $labels.group }} has not been Ready for an hour.
            description: >-
              A change or a repair has not ended. Large databases may need that long.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratenotready
        - alert: QuorateFailoverNotReady
          expr: |
            max by (namespace, group) (quorate_group_condition{type="FailoverReady", reason!~"SingleReplica|ManualFailoverOnly|Paused|Hibernating|Hibernated|Waking"} == 0)
              unless on (namespace, group) quorate_group_warning{reason="TwoSynchronousReplicas"}
              unless on (namespace, group) quorate_group_condition{type="Imported", reason=~"Restoring|Following"}
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: If the primary of group {{ $labels.namespace }}/{{ $labels.group }} failed now, no other replica could take over.
            description: >-
              The next failure may stop the group.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratefailovernotready
        - alert: QuorateReplicaDown
          expr: max by (namespace, group, replica) (quorate_replica_connected) == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Replica {{ $labels.namespace }}/{{ $labels.replica }} is disconnected from its primary.
            description: >-
              The primary keeps log for it, and the next failure may stop the group.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratereplicadown
        - alert: QuorateDamagedPages
          expr: max by (namespace, group) (quorate_group_condition{type="PagesIntact", reason=~"PagesDamaged|PagesRepaired"} == 0)
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: A replica of group {{ $labels.namespace }}/{{ $labels.group }} has damaged pages.
            description: >-
              SQL Server could not read them from a volume, so a disk may be failing, even if it has repaired them.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratedamagedpages
        - alert: QuorateReplicasNotSpread
          expr: max by (namespace, group) (quorate_group_condition{type="Spread", reason=~"SharedNode|SharedZone"} == 0)
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Replicas of group {{ $labels.namespace }}/{{ $labels.group }} share a node or a zone, and would fail together.
            description: >-
              The loss of one node or zone may stop the group.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratereplicasnotspread
        - alert: QuorateReplicaLags
          expr: max by (namespace, group, replica, database) (quorate_database_lag_seconds) > 60
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Database {{ $labels.database }} on {{ $labels.namespace }}/{{ $labels.replica }} is {{ $value }} seconds behind its primary.
            description: >-
              Its readers see old data, and a failover to it takes longer.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratereplicalags
        - alert: QuorateRedoBlocked
          expr: max by (namespace, group) (quorate_group_warning{reason="RedoBlocked"})
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A copy in group {{ $labels.namespace }}/{{ $labels.group }} redoes no log, so its readers see old data and the primary's log is growing.
            description: >-
              Usually a query on that copy blocks the redo thread.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateredoblocked
        - alert: QuorateDatabaseSuspended
          expr: max by (namespace, group, replica, database) (quorate_database_suspended) == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Database {{ $labels.database }} on {{ $labels.namespace }}/{{ $labels.replica }} is suspended, and the primary's log is growing.
            description: >-
              Log backups free no space until the copy is resumed or reseeded.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratedatabasesuspended
        - alert: QuorateCertificateEnds
          expr: min by (namespace, group) (quorate_replica_certificate_end_timestamp_seconds) - time() < 3 * 86400
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: A server certificate of group {{ $labels.namespace }}/{{ $labels.group }} expires within three days. Connections will then fail.
            description: >-
              Pods serve a new certificate only after a restart.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratecertificateends
        - alert: QuorateVolumeFills
          expr: |
            max by (namespace, persistentvolumeclaim) (
              kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.1
                or predict_linear(kubelet_volume_stats_available_bytes[1h], 4 * 3600) < 0
            )
              and on (namespace, persistentvolumeclaim) (
                label_replace(quorate_replica_connected, "persistentvolumeclaim", "data-$1", "replica", "(.+)")
                or label_replace(quorate_replica_connected, "persistentvolumeclaim", "log-$1", "replica", "(.+)")
              )
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has less than 10% free space or will be full in four hours.
            description: >-
              A full volume stops all writes.
              Start with: kubectl quorate status -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratevolumefills
        - alert: QuorateUnprotected
          # Twice the longest spec.backup.logIntervalSeconds. Lower it to what you can afford to lose.
          expr: min by (namespace, group) (quorate_backup_unprotected_seconds) > 7200
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: The latest restore point of group {{ $labels.namespace }}/{{ $labels.group }} is over two hours old.
            description: >-
              A disaster would lose everything since then.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateunprotected
        - alert: QuorateStoreKeyExpires
          expr: min by (namespace, group) (quorate_backup_key_end_timestamp_seconds > 0) - time() < 3 * 86400
          for: 10m
          labels: {severity: critical}
          annotations:
            summary: The key for the backups of group {{ $labels.namespace }}/{{ $labels.group }} has less than three days left.
            description: >-
              Backups stop when it expires.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratestorekeyexpires
        - alert: QuorateNotRecoverable
          expr: max by (namespace, group) (quorate_group_condition{type="Recoverable", reason!~"BackupPaused|FirstBackup"}) == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: The backups of group {{ $labels.namespace }}/{{ $labels.group }} have stopped, and its log is growing.
            description: >-
              Clients notice nothing until the log volume is full.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratenotrecoverable
        - alert: QuorateNotProven
          expr: max by (namespace, group) (quorate_group_condition{type="Proven", reason!="FirstDrill"}) == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: The last restore drill of group {{ $labels.namespace }}/{{ $labels.group }} has failed or is overdue.
            description: >-
              Its backups may not be restorable.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratenotproven
        - alert: QuorateImportBehind
          # The lag is right if the group has the time zone of the source.
          expr: |
            max by (namespace, group) (
              quorate_import_lag_seconds > 7200
                or quorate_group_condition{type="Imported", reason="WaitingForFile"}
            )
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The import into group {{ $labels.namespace }}/{{ $labels.group }} has fallen behind its source.
            description: >-
              A cutover would take longer, or cannot begin.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateimportbehind
        - alert: QuorateTwinBehind
          expr: max by (namespace, group) (quorate_group_condition{type="TwinFollows"}) == 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Group {{ $labels.namespace }}/{{ $labels.group }} and its twin are out of sync.
            description: >-
              Losing the region now would cost more than seconds of commits.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratetwinbehind
        - alert: QuorateUpgradeReadOnlyNearLimit
          expr: |
            max by (namespace, upgrade) (quorate_upgrade_read_only_seconds)
              > 0.75 * max by (namespace, upgrade) (quorate_upgrade_read_only_limit_seconds)
          labels: {severity: critical}
          annotations:
            summary: Upgrade {{ $labels.namespace }}/{{ $labels.upgrade }} has used three quarters of its read-only time.
            description: >-
              Users cannot write. The upgrade rolls back at its limit.
              Start with: kubectl quorate status -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateupgradereadonlynearlimit
        - alert: QuorateUpgradeRolledBack
          expr: max by (namespace, upgrade, reason) (quorate_upgrade_rolled_back)
          labels: {severity: warning}
          annotations:
            summary: Upgrade {{ $labels.namespace }}/{{ $labels.upgrade }} has rolled back ({{ $labels.reason }}).
            description: >-
              Users are on the old version, and have lost nothing.
              Start with: kubectl quorate status -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateupgraderolledback
        - alert: QuorateUpgradeBlocksWrites
          expr: max by (namespace, upgrade, approval) (quorate_upgrade_awaits_approval{approval=~"Switch|Script"})
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: Production is read-only while upgrade {{ $labels.namespace }}/{{ $labels.upgrade }} awaits approval {{ $labels.approval }}.
            description: >-
              Users cannot write until somebody approves or aborts it.
              Start with: kubectl quorate status -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateupgradeblockswrites
        - alert: QuorateUpgradeAwaitsApproval
          expr: max by (namespace, upgrade, approval) (quorate_upgrade_awaits_approval{approval=~"Start|Retire"})
          for: 1d
          labels: {severity: warning}
          annotations:
            summary: Upgrade {{ $labels.namespace }}/{{ $labels.upgrade }} has awaited approval {{ $labels.approval }} for a day.
            description: >-
              Two groups run meanwhile.
              Start with: kubectl quorate status -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quorateupgradeawaitsapproval
        - alert: QuorateWarning
          expr: max by (namespace, group, reason) (quorate_group_warning{reason!="SingleReplica"})
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Group {{ $labels.namespace }}/{{ $labels.group }} has warning {{ $labels.reason }}.
            description: >-
              The group works, but something needs attention.
              Start with: kubectl quorate why {{ $labels.group }} -n {{ $labels.namespace }}
            runbook_url: docs/guides/alerts.md#quoratewarning
