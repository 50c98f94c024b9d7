# For `promtool test rules` (Prometheus documentation, "Unit testing for rules").
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  # A group that lost everything after a minute, while another operator began to lead after three.
  - interval: 15s
    input_series:
      - {series: 'quorate_leader{pod="a"}', values: '1x4 0x40'}
      - {series: 'quorate_leader{pod="b"}', values: '0x44'}
      - {series: 'quorate_group_observed_timestamp_seconds{namespace="shop", group="orders"}', values: '0+15x44'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Ready", reason="Healthy"}', values: '1x4 _x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Ready", reason="PrimaryUnreachable"}', values: '_x5 0x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Available", reason="Healthy"}', values: '1x4 _x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Available", reason="NoPrimary"}', values: '_x5 0x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="FailoverBlocked", reason="X"}', values: '_x5 1x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Stalled", reason="X"}', values: '_x5 1x40'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="FailoverReady", reason="X", pod="a"}', values: '0x12 _x32'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="FailoverReady", reason="X", pod="b"}', values: '_x13 0x31'}
      - {series: 'quorate_replica_connected{namespace="shop", group="orders", replica="orders-0"}', values: '1x44'}
      - {series: 'quorate_replica_connected{namespace="shop", group="orders", replica="orders-1"}', values: '0x44'}
      - {series: 'quorate_database_lag_seconds{namespace="shop", group="orders", replica="orders-1", database="orders"}', values: '90x44'}
      - {series: 'quorate_database_lag_seconds{namespace="shop", group="orders", replica="orders-2", database="orders"}', values: '2x44'}
    alert_rule_test:
      - {eval_time: 3m, alertname: QuorateDown}
      - eval_time: 3m30s
        alertname: QuorateDown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No Quorate operator is active. Groups keep serving, but cannot fail over."}
      - {eval_time: 10m, alertname: QuorateGroupUnattended}
      - {eval_time: 1m30s, alertname: QuorateGroupUnavailable}
      - eval_time: 2m
        alertname: QuorateGroupUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: orders}
            exp_annotations: {summary: Clients cannot write to group shop/orders.}
      - {eval_time: 1m30s, alertname: QuorateFailoverBlocked}
      - eval_time: 2m
        alertname: QuorateFailoverBlocked
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: orders}
            exp_annotations: {summary: "Group shop/orders has lost its primary, and Quorate cannot fail over automatically."}
      - {eval_time: 3m, alertname: QuoratePrimaryUnreachable}
      - eval_time: 3m30s
        alertname: QuoratePrimaryUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "Quorate cannot reach the primary of group shop/orders, but another replica can. Clients may be affected too."}
      - {eval_time: 2m, alertname: QuorateNeedsAPerson}
      - eval_time: 2m30s
        alertname: QuorateNeedsAPerson
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: Reconciliation of group shop/orders is stalled and needs an administrator.}
      - {eval_time: 9m45s, alertname: QuorateFailoverNotReady}
      - eval_time: 10m15s
        alertname: QuorateFailoverNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "If the primary of group shop/orders failed now, no other replica could take over."}
      - {eval_time: 9m45s, alertname: QuorateReplicaDown}
      - eval_time: 10m15s
        alertname: QuorateReplicaDown
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders, replica: orders-1}
            exp_annotations: {summary: Replica shop/orders-1 is disconnected from its primary.}
      - {eval_time: 9m45s, alertname: QuorateReplicaLags}
      - eval_time: 10m15s
        alertname: QuorateReplicaLags
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders, replica: orders-1, database: orders}
            exp_annotations: {summary: Database orders on shop/orders-1 is 90 seconds behind its primary.}
  # Groups that are as somebody wants them: new, read-only after an upgrade, with two replicas, and without automatic failover.
  - interval: 15s
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="new", type="Ready", reason="SettingUp"}', values: '0x60'}
      - {series: 'quorate_group_condition{namespace="shop", group="new", type="Available", reason="NoPrimary"}', values: '0x60'}
      - {series: 'quorate_group_condition{namespace="shop", group="old", type="Available", reason="ReadOnly"}', values: '0x60'}
      - {series: 'quorate_group_condition{namespace="shop", group="two", type="FailoverReady", reason="TooFewAnswers"}', values: '0x60'}
      - {series: 'quorate_group_warning{namespace="shop", group="two", reason="TwoSynchronousReplicas"}', values: '1x60'}
      - {series: 'quorate_group_condition{namespace="shop", group="own", type="FailoverReady", reason="ManualFailoverOnly"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 15m, alertname: QuorateGroupUnavailable}
      - {eval_time: 15m, alertname: QuorateFailoverNotReady}
  - interval: 1m
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="close", type="Spread", reason="SharedNode"}', values: '0x12'}
      - {series: 'quorate_group_condition{namespace="shop", group="apart", type="Spread", reason="Spread"}', values: '1x12'}
    alert_rule_test:
      - {eval_time: 9m, alertname: QuorateReplicasNotSpread}
      - eval_time: 11m
        alertname: QuorateReplicasNotSpread
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: close}
            exp_annotations: {summary: "Replicas of group shop/close share a node or a zone, and would fail together."}
  # The operator refuses the spec of one group, and does not get to the other one any more.
  - interval: 15s
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="refused", type="Ready", reason="InvalidSpec"}', values: '0x20'}
      - {series: 'quorate_group_observed_timestamp_seconds{namespace="shop", group="stuck"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 4m
        alertname: QuorateGroupUnattended
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: refused}
            exp_annotations: {summary: "Quorate is not managing group shop/refused, so it cannot fail over."}
          - exp_labels: {severity: critical, namespace: shop, group: stuck}
            exp_annotations: {summary: "Quorate is not managing group shop/stuck, so it cannot fail over."}
  - interval: 1m
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Ready", reason="Suspended"}', values: '0x90'}
      - {series: 'quorate_group_warning{namespace="shop", group="orders", reason="LogBackupOverdue"}', values: '1x90'}
      - {series: 'quorate_group_warning{namespace="shop", group="one", reason="SingleReplica"}', values: '1x90'}
      - {series: 'quorate_replica_connected{namespace="shop", group="orders", replica="orders-0"}', values: '1x90'}
      # The last one is not ours.
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data-orders-0"}', values: '100x90'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data-orders-0"}', values: '5x90'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="log-orders-0"}', values: '100x90'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="log-orders-0"}', values: '50x90'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data-wiki-0"}', values: '100x90'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data-wiki-0"}', values: '5x90'}
    alert_rule_test:
      - {eval_time: 59m, alertname: QuorateNotReady}
      - eval_time: 61m
        alertname: QuorateNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: Group shop/orders has not been Ready for an hour.}
      - {eval_time: 59m, alertname: QuorateWarning}
      - eval_time: 61m
        alertname: QuorateWarning
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders, reason: LogBackupOverdue}
            exp_annotations: {summary: Group shop/orders has warning LogBackupOverdue.}
      - {eval_time: 9m, alertname: QuorateVolumeFills}
      - eval_time: 12m
        alertname: QuorateVolumeFills
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, persistentvolumeclaim: data-orders-0}
            exp_annotations: {summary: Volume shop/data-orders-0 has less than 10% free space or will be full in four hours.}
  - interval: 1m
    input_series:
      - {series: 'quorate_group_warning{namespace="shop", group="orders", reason="RedoBlocked"}', values: '1x10'}
      - {series: 'quorate_group_warning{namespace="shop", group="wiki", reason="MovingTag"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: QuorateRedoBlocked}
      - eval_time: 6m
        alertname: QuorateRedoBlocked
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "A copy in group shop/orders redoes no log, so its readers see old data and the primary's log is growing."}
  # A copy is suspended, so the primary's log grows. The certificate of one pod has three days and half an hour left.
  - interval: 1m
    input_series:
      - {series: 'quorate_database_suspended{namespace="shop", group="orders", replica="orders-0", database="orders"}', values: '0x40'}
      - {series: 'quorate_database_suspended{namespace="shop", group="orders", replica="orders-1", database="orders"}', values: '1x40'}
      - {series: 'quorate_replica_certificate_end_timestamp_seconds{namespace="shop", group="orders", replica="orders-0"}', values: '261000x40'}
      - {series: 'quorate_replica_certificate_end_timestamp_seconds{namespace="shop", group="orders", replica="orders-1"}', values: '9000000x40'}
      - {series: 'quorate_replica_connected{namespace="shop", group="orders", replica="orders-0"}', values: '1x40'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="log-orders-0"}', values: '200x40'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="log-orders-0"}', values: '180-1x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: QuorateDatabaseSuspended}
      - eval_time: 11m
        alertname: QuorateDatabaseSuspended
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders, replica: orders-1, database: orders}
            exp_annotations: {summary: "Database orders on shop/orders-1 is suspended, and the primary's log is growing."}
      - {eval_time: 30m, alertname: QuorateCertificateEnds}
      - eval_time: 32m
        alertname: QuorateCertificateEnds
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: orders}
            exp_annotations: {summary: A server certificate of group shop/orders expires within three days. Connections will then fail.}
      - eval_time: 15m
        alertname: QuorateVolumeFills
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, persistentvolumeclaim: log-orders-0}
            exp_annotations: {summary: Volume shop/log-orders-0 has less than 10% free space or will be full in four hours.}
  # The store of one group is away and its drill has failed. Another group is the stage of an upgrade, and a third one is well.
  - interval: 1m
    input_series:
      - {series: 'quorate_backup_unprotected_seconds{namespace="shop", group="orders"}', values: '0+60x130'}
      - {series: 'quorate_backup_unprotected_seconds{namespace="shop", group="stock"}', values: '300x130'}
      - {series: 'quorate_backup_key_end_timestamp_seconds{namespace="shop", group="orders"}', values: '262800x130'}
      - {series: 'quorate_backup_key_end_timestamp_seconds{namespace="shop", group="stock"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Recoverable", reason="StoreUnreachable"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Proven", reason="DrillFailed"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="stage", type="Recoverable", reason="BackupPaused"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="stage", type="Proven", reason="FirstDrill"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="stock", type="Recoverable", reason="Continuous"}', values: '1x130'}
    alert_rule_test:
      - {eval_time: 60m, alertname: QuorateStoreKeyExpires}
      - eval_time: 75m
        alertname: QuorateStoreKeyExpires
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: orders}
            exp_annotations: {summary: "The key for the backups of group shop/orders has less than three days left."}
      - {eval_time: 120m, alertname: QuorateUnprotected}
      - eval_time: 123m
        alertname: QuorateUnprotected
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, group: orders}
            exp_annotations: {summary: "The latest restore point of group shop/orders is over two hours old."}
      - {eval_time: 9m, alertname: QuorateNotRecoverable}
      - eval_time: 11m
        alertname: QuorateNotRecoverable
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "The backups of group shop/orders have stopped, and its log is growing."}
      - {eval_time: 9m, alertname: QuorateNotProven}
      - eval_time: 11m
        alertname: QuorateNotProven
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "The last restore drill of group shop/orders has failed or is overdue."}
  # One group has lost the path to its twin.
  - interval: 1m
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="TwinFollows", reason="TwinSilent"}', values: '0x15'}
      - {series: 'quorate_group_condition{namespace="shop", group="stock", type="TwinFollows", reason="Synchronizing"}', values: '1x15'}
    alert_rule_test:
      - {eval_time: 9m, alertname: QuorateTwinBehind}
      - eval_time: 11m
        alertname: QuorateTwinBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "Group shop/orders and its twin are out of sync."}
  # A group that has hibernated for two hours.
  - interval: 1m
    input_series:
      - {series: 'quorate_leader', values: '1x130'}
      - {series: 'quorate_group_observed_timestamp_seconds{namespace="shop", group="orders"}', values: '0+60x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Ready", reason="Hibernated"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Available", reason="Hibernated"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="FailoverReady", reason="Hibernated"}', values: '0x130'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Recoverable", reason="BackupPaused"}', values: '0x130'}
    promql_expr_test:
      - {eval_time: 2h, expr: ALERTS, exp_samples: []}

  # An import follows its source for two hours, and then no more backups arrive.
  - interval: 1m
    input_series:
      - {series: 'quorate_leader', values: '1x320'}
      - {series: 'quorate_group_observed_timestamp_seconds{namespace="shop", group="orders"}', values: '0+60x320'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Ready", reason="Importing"}', values: '0x320'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Available", reason="Restoring"}', values: '0x320'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="FailoverReady", reason="TooFewAnswers"}', values: '0x320'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="Imported", reason="Following"}', values: '0x320'}
      - {series: 'quorate_import_lag_seconds{namespace="shop", group="orders", database="orders"}', values: '60x120 60+60x200'}
    promql_expr_test:
      - {eval_time: 2h, expr: ALERTS, exp_samples: []}
    alert_rule_test:
      - eval_time: 310m
        alertname: QuorateImportBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: "The import into group shop/orders has fallen behind its source."}

  # Nobody approves the switch, and the upgrade rolls back after 15 minutes.
  - interval: 1m
    input_series:
      - {series: 'quorate_upgrade_read_only_seconds{namespace="shop", upgrade="shop-v2"}', values: '0+60x15 0x5'}
      - {series: 'quorate_upgrade_read_only_limit_seconds{namespace="shop", upgrade="shop-v2"}', values: '900x21'}
      - {series: 'quorate_upgrade_awaits_approval{namespace="shop", upgrade="shop-v2", approval="Switch"}', values: '_ 1x14 stale'}
      - {series: 'quorate_upgrade_rolled_back{namespace="shop", upgrade="shop-v2", reason="ReadOnlyTooLong"}', values: '_x16 1x5'}
    alert_rule_test:
      - {eval_time: 1m30s, alertname: QuorateUpgradeBlocksWrites}
      - eval_time: 2m
        alertname: QuorateUpgradeBlocksWrites
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, upgrade: shop-v2, approval: Switch}
            exp_annotations: {summary: "Production is read-only while upgrade shop/shop-v2 awaits approval Switch."}
      - {eval_time: 11m, alertname: QuorateUpgradeReadOnlyNearLimit}
      - eval_time: 12m
        alertname: QuorateUpgradeReadOnlyNearLimit
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, upgrade: shop-v2}
            exp_annotations: {summary: "Upgrade shop/shop-v2 has used three quarters of its read-only time."}
      - {eval_time: 15m, alertname: QuorateUpgradeRolledBack}
      - eval_time: 16m
        alertname: QuorateUpgradeRolledBack
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, upgrade: shop-v2, reason: ReadOnlyTooLong}
            exp_annotations: {summary: "Upgrade shop/shop-v2 has rolled back (ReadOnlyTooLong)."}
      - {eval_time: 17m, alertname: QuorateUpgradeReadOnlyNearLimit}
      - {eval_time: 17m, alertname: QuorateUpgradeBlocksWrites}

  # A stage is prepared, and forgotten.
  - interval: 4m
    input_series:
      - {series: 'quorate_upgrade_awaits_approval{namespace="shop", upgrade="shop-v2", approval="Start"}', values: '1x380'}
    alert_rule_test:
      - {eval_time: 23h, alertname: QuorateUpgradeAwaitsApproval}
      - {eval_time: 23h, alertname: QuorateUpgradeBlocksWrites}
      - eval_time: 25h
        alertname: QuorateUpgradeAwaitsApproval
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, upgrade: shop-v2, approval: Start}
            exp_annotations: {summary: "Upgrade shop/shop-v2 has awaited approval Start for a day."}

  # The pages of one group cannot be read, and another group gets a repaired one.
  - interval: 1m
    input_series:
      - {series: 'quorate_group_condition{namespace="shop", group="stock", type="PagesIntact", reason="ReadFails"}', values: '0x9'}
      - {series: 'quorate_group_condition{namespace="shop", group="orders", type="PagesIntact", reason="PagesRepaired"}', values: '_x4 0x5'}
    alert_rule_test:
      - {eval_time: 4m, alertname: QuorateDamagedPages}
      - eval_time: 6m
        alertname: QuorateDamagedPages
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, group: orders}
            exp_annotations: {summary: A replica of group shop/orders has damaged pages.}
