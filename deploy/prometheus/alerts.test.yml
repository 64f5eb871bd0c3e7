# Run with: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: KafkaOfflinePartitions ignores the count of a standby
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="odradek",instance="n1"}'
        values: 1x20
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="odradek",instance="n2"}'
        values: 0x20
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="odradek",instance="n1"}'
        values: 0x5 2x15
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="odradek",instance="n2"}'
        values: 9x20
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaOfflinePartitions, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaOfflinePartitions
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek }
            exp_annotations:
              summary: 2 partitions have no leader
              runbook: docs/operations/alerts.md#kafkaofflinepartitions

  - name: KafkaUnderMinIsr sums over the brokers
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="odradek",instance="n1"}'
        values: 0x5 3x15
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="odradek",instance="n2"}'
        values: 0x5 1x15
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaUnderMinIsr, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaUnderMinIsr
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek }
            exp_annotations:
              summary: 4 partitions are below min.insync.replicas and reject acks=all
              runbook: docs/operations/alerts.md#kafkaunderminisr

  - name: KafkaReplicaRepairBlocked names the reason
    interval: 1m
    input_series:
      - series: 'odradek_controller_repairs_blocked{job="odradek",instance="n1",reason="no-space"}'
        values: 0x5 3x15
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaReplicaRepairBlocked, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaReplicaRepairBlocked
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, reason: no-space }
            exp_annotations:
              summary: 3 partitions of a lost broker cannot be repaired (no-space)
              runbook: docs/operations/alerts.md#kafkareplicarepairblocked

  - name: KafkaZnodeIgnored counts the znodes of the active controller
    interval: 1m
    input_series:
      - { series: 'odradek_controller_ignored_znodes{job="odradek",instance="n1"}', values: '2x10' }
      - { series: 'odradek_controller_ignored_znodes{job="odradek",instance="n2"}', values: '0x10' }
    alert_rule_test:
      - { eval_time: 4m, alertname: KafkaZnodeIgnored, exp_alerts: [] }
      - eval_time: 6m
        alertname: KafkaZnodeIgnored
        exp_alerts:
          - exp_labels: { job: odradek, severity: warning }
            exp_annotations:
              summary: The controller ignores 2 znodes that another program wrote
              runbook: docs/operations/alerts.md#kafkaznodeignored

  - name: KafkaNoActiveController fires when the controller metrics disappear
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="odradek",instance="n1"}'
        values: 1x5 stale
      - series: 'up{job="odradek",instance="n1"}'
        values: 1x5 0x15
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaNoActiveController, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaNoActiveController
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek }
            exp_annotations:
              summary: The cluster has 0 active controllers instead of 1
              runbook: docs/operations/alerts.md#kafkanoactivecontroller

  - name: KafkaControllerStalled tolerates a start
    interval: 1m
    input_series:
      - series: 'odradek_controller_responsive{job="odradek",instance="n1"}'
        values: 0 0 1x3 0x15
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaControllerStalled, exp_alerts: [] }
      - eval_time: 9m
        alertname: KafkaControllerStalled
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: The controller on n1 does not report its status
              runbook: docs/operations/alerts.md#kafkacontrollerstalled

  - name: KafkaBrokerDown tolerates a restart
    interval: 1m
    input_series:
      - series: 'up{job="odradek",instance="n1"}'
        values: 1 0 0 1x3 0x15
    alert_rule_test:
      - { eval_time: 2m, alertname: KafkaBrokerDown, exp_alerts: [] }
      - eval_time: 10m
        alertname: KafkaBrokerDown
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 cannot be scraped
              runbook: docs/operations/alerts.md#kafkabrokerdown

  - name: KafkaMetricsLoginMissing ignores a broker that starts, and a controller
    interval: 1m
    input_series:
      - series: 'odradek_metrics_withheld_series{job="odradek",instance="n1"}'
        values: 40x20
      - series: 'odradek_metrics_withheld_series{job="odradek",instance="starting"}'
        values: 40x3 stale
      - series: 'odradek_metrics_withheld_series{job="odradek",instance="controller"}'
        values: 0x20
    alert_rule_test:
      - { eval_time: 10m, alertname: KafkaMetricsLoginMissing, exp_alerts: [] }
      - eval_time: 18m
        alertname: KafkaMetricsLoginMissing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 withholds the metrics of topics and groups, so their alerts cannot fire
              runbook: docs/operations/alerts.md#kafkametricsloginmissing

  - name: KafkaBrokerFenced tolerates a restart
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="odradek",instance="n1"}'
        values: 1x20
      - series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="odradek",instance="n1"}'
        values: 0 1 1 0x3 1x15
    alert_rule_test:
      - { eval_time: 2m, alertname: KafkaBrokerFenced, exp_alerts: [] }
      - eval_time: 11m
        alertname: KafkaBrokerFenced
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: 1 registered brokers are fenced
              runbook: docs/operations/alerts.md#kafkabrokerfenced

  - name: KafkaUncleanLeaderElection fires for an election before the first scrape
    interval: 1m
    input_series:
      - series: 'odradek_controller_last_unclean_election_timestamp_seconds{job="odradek",instance="n1"}'
        values: _ _ 90x20
    alert_rule_test:
      - eval_time: 3m
        alertname: KafkaUncleanLeaderElection
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek }
            exp_annotations:
              summary: An unclean leader election may have lost acknowledged records
              runbook: docs/operations/alerts.md#kafkauncleanleaderelection
      - { eval_time: 20m, alertname: KafkaUncleanLeaderElection, exp_alerts: [] }

  - name: KafkaUncleanLeaderElection fires at once
    interval: 1m
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="odradek",instance="n1"}'
        values: 0x5 1x15
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaUncleanLeaderElection, exp_alerts: [] }
      - eval_time: 6m
        alertname: KafkaUncleanLeaderElection
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek }
            exp_annotations:
              summary: An unclean leader election may have lost acknowledged records
              runbook: docs/operations/alerts.md#kafkauncleanleaderelection

  - name: KafkaRecordsSetAside waits for a corrupt replica to be fetched again
    interval: 1m
    input_series:
      - series: 'odradek_set_aside_logs{job="odradek",instance="n1"}'
        values: 1x20
    alert_rule_test:
      - { eval_time: 10m, alertname: KafkaRecordsSetAside, exp_alerts: [] }
      - eval_time: 16m
        alertname: KafkaRecordsSetAside
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 holds set-aside records that consumers cannot read
              runbook: docs/operations/alerts.md#kafkarecordssetaside

  - name: KafkaUnderReplicatedPartitions tolerates a restart
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="odradek",instance="n1"}'
        values: 7x3 0 7x15
    alert_rule_test:
      - { eval_time: 3m, alertname: KafkaUnderReplicatedPartitions, exp_alerts: [] }
      - eval_time: 11m
        alertname: KafkaUnderReplicatedPartitions
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: 7 partitions are under-replicated
              runbook: docs/operations/alerts.md#kafkaunderreplicatedpartitions

  - name: KafkaIsrFlapping tolerates one burst
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_isrshrinks_total{job="odradek",instance="n1"}'
        values: 0 1000x20 1000+10x30
    alert_rule_test:
      - { eval_time: 16m, alertname: KafkaIsrFlapping, exp_alerts: [] }
      - eval_time: 45m
        alertname: KafkaIsrFlapping
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: Followers keep leaving the ISR
              runbook: docs/operations/alerts.md#kafkaisrflapping

  - name: KafkaOfflineLogDir fires at once
    interval: 1m
    input_series:
      - series: 'kafka_log_logmanager_offlinelogdirectorycount{job="odradek",instance="n1"}'
        values: 0x5 1x5
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaOfflineLogDir, exp_alerts: [] }
      - eval_time: 6m
        alertname: KafkaOfflineLogDir
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 has an offline log directory
              runbook: docs/operations/alerts.md#kafkaofflinelogdir

  - name: KafkaCorruptReplica waits for the replacement
    interval: 1m
    input_series:
      - series: 'odradek_log_unreadable_replicas{job="odradek",instance="n1"}'
        values: 0x5 1x5
    alert_rule_test:
      - { eval_time: 7m, alertname: KafkaCorruptReplica, exp_alerts: [] }
      - eval_time: 9m
        alertname: KafkaCorruptReplica
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 has a corrupt replica that no other replaces
              runbook: docs/operations/alerts.md#kafkacorruptreplica

  - name: KafkaPreferredLeaderImbalance waits for the automatic rebalance
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="odradek",instance="n1"}'
        values: 1x40
      - series: 'kafka_controller_kafkacontroller_preferredreplicaimbalancecount{job="odradek",instance="n1"}'
        values: 30x40
      - series: 'kafka_controller_kafkacontroller_globalpartitioncount{job="odradek",instance="n1"}'
        values: 100x40
    alert_rule_test:
      - { eval_time: 10m, alertname: KafkaPreferredLeaderImbalance, exp_alerts: [] }
      - eval_time: 31m
        alertname: KafkaPreferredLeaderImbalance
        exp_alerts:
          - exp_labels: { severity: info, job: odradek }
            exp_annotations:
              summary: 30% of the partitions are not led by their preferred replica
              runbook: docs/operations/alerts.md#kafkapreferredleaderimbalance

  - name: KafkaEventLoopLag ignores normal lag
    interval: 1m
    input_series:
      - series: 'nodejs_eventloop_lag_p99_seconds{job="odradek",instance="n1"}'
        values: 0.01x10 0.25x10
      - series: 'odradek_metrics_failed_collectors{job="odradek",instance="n1"}'
        values: 0x20
    alert_rule_test:
      - { eval_time: 10m, alertname: KafkaEventLoopLag, exp_alerts: [] }
      - eval_time: 17m
        alertname: KafkaEventLoopLag
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: The event loop of n1 is 250ms late at p99
              runbook: docs/operations/alerts.md#kafkaeventlooplag

  - name: KafkaRequestHandlerBusy ignores a half-idle broker
    interval: 1m
    input_series:
      - series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="odradek",instance="n1"}'
        values: 0.5x15 0.1x15
    alert_rule_test:
      - { eval_time: 15m, alertname: KafkaRequestHandlerBusy, exp_alerts: [] }
      - eval_time: 27m
        alertname: KafkaRequestHandlerBusy
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 is only 10% idle
              runbook: docs/operations/alerts.md#kafkarequesthandlerbusy

  - name: KafkaDiskWillFill follows the trend
    interval: 1m
    input_series:
      - series: 'kafka_log_dir_free_bytes{job="odradek",instance="n1",dir="/d"}'
        values: 1000x30 1000-10x70
    alert_rule_test:
      - { eval_time: 30m, alertname: KafkaDiskWillFill, exp_alerts: [] }
      - eval_time: 100m
        alertname: KafkaDiskWillFill
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1, dir: /d }
            exp_annotations:
              summary: /d on n1 will be full within 4 hours
              runbook: docs/operations/alerts.md#kafkadiskwillfill

  - name: KafkaDiskLow compares with the size
    interval: 1m
    input_series:
      - series: 'kafka_log_dir_free_bytes{job="odradek",instance="n1",dir="/d"}'
        values: 20x5 10x5
      - series: 'kafka_log_dir_total_bytes{job="odradek",instance="n1",dir="/d"}'
        values: 100x11
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaDiskLow, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaDiskLow
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1, dir: /d }
            exp_annotations:
              summary: /d on n1 has 10% free
              runbook: docs/operations/alerts.md#kafkadisklow

  - name: KafkaDiskFull fires at once
    interval: 1m
    input_series:
      - series: 'odradek_log_dir_full{job="odradek",instance="n1",dir="/d"}'
        values: 0 0 1
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaDiskFull, exp_alerts: [] }
      - eval_time: 2m
        alertname: KafkaDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1, dir: /d }
            exp_annotations:
              summary: /d on n1 is full and rejects writes
              runbook: docs/operations/alerts.md#kafkadiskfull

  - name: KafkaCompactionOverdue fires after an hour, and not for passes that end in time
    interval: 1m
    input_series:
      - { series: 'odradek_log_compaction_overdue_seconds{job="odradek",instance="n1",cause="open-transaction"}', values: '0+60x70 0x5' }
      - { series: 'odradek_log_compaction_overdue_seconds{job="odradek",instance="n2",cause="backlog"}', values: '0+60x40 0+60x40' }
    alert_rule_test:
      - { eval_time: 59m, alertname: KafkaCompactionOverdue, exp_alerts: [] }
      - eval_time: 65m
        alertname: KafkaCompactionOverdue
        exp_alerts:
          - exp_labels: { job: odradek, instance: n1, cause: open-transaction, severity: warning }
            exp_annotations:
              summary: Compaction on n1 has been due for 1h 5m 0s (open-transaction)
              runbook: docs/operations/alerts.md#kafkacompactionoverdue
      - { eval_time: 73m, alertname: KafkaCompactionOverdue, exp_alerts: [] }

  - name: KafkaTooManyProducerIds fires after one eviction
    interval: 1m
    input_series:
      - series: 'odradek_producer_state_evictions_total{job="odradek",instance="n1"}'
        values: 0x10 500x10
    alert_rule_test:
      - { eval_time: 9m, alertname: KafkaTooManyProducerIds, exp_alerts: [] }
      - eval_time: 20m
        alertname: KafkaTooManyProducerIds
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 has too many producer ids and evicts idle ones
              runbook: docs/operations/alerts.md#kafkatoomanyproducerids

  - name: KafkaClientStateNearLimit fires before requests are refused
    interval: 1m
    input_series:
      - series: 'odradek_client_state_usage_ratio{job="odradek",instance="n1",state="groups"}'
        values: 0.5x10 0.9x10
    alert_rule_test:
      - { eval_time: 9m, alertname: KafkaClientStateNearLimit, exp_alerts: [] }
      - eval_time: 20m
        alertname: KafkaClientStateNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1, state: groups }
            exp_annotations:
              summary: n1 is at or near its limit on groups
              runbook: docs/operations/alerts.md#kafkaclientstatenearlimit

  - name: KafkaHangingTransaction fires at once
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_partitionswithlatetransactionscount{job="odradek",instance="n1"}'
        values: 0x10 1x10
    alert_rule_test:
      - { eval_time: 9m, alertname: KafkaHangingTransaction, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaHangingTransaction
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 has a transaction that blocks read_committed consumers
              runbook: docs/operations/alerts.md#kafkahangingtransaction

  - name: KafkaConsumerGroupStuck ignores a group that commits
    interval: 1m
    input_series:
      - series: 'kafka_consumergroup_lag_sum{job="odradek",instance="n1",consumergroup="g",topic="t"}'
        values: 50x50
      - series: 'kafka_consumergroup_current_offset_sum{job="odradek",instance="n1",consumergroup="g",topic="t"}'
        values: 0+1x20 20x30
    alert_rule_test:
      - { eval_time: 20m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }
      - eval_time: 45m
        alertname: KafkaConsumerGroupStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, consumergroup: g, topic: t }
            exp_annotations:
              summary: g has unread records in a partition of t and commits nothing there
              runbook: docs/operations/alerts.md#kafkaconsumergroupstuck

  - name: KafkaConsumerGroupStuck finds one blocked partition while another advances
    interval: 1m
    input_series:
      - series: 'odradek_consumergroup_readable_lag{job="odradek",instance="n1",consumergroup="g",topic="t",partition="0"}'
        values: 5x30
      - series: 'kafka_consumergroup_current_offset{job="odradek",instance="n1",consumergroup="g",topic="t",partition="0"}'
        values: 1x20 2+1x9
      - series: 'odradek_consumergroup_readable_lag{job="odradek",instance="n1",consumergroup="g",topic="t",partition="1"}'
        values: 5x30
      - series: 'kafka_consumergroup_current_offset{job="odradek",instance="n1",consumergroup="g",topic="t",partition="1"}'
        values: 0+9x30
      - series: 'kafka_consumergroup_current_offset_sum{job="odradek",instance="n1",consumergroup="g",topic="t"}'
        values: 1+9x30
    alert_rule_test:
      - { eval_time: 9m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }
      - eval_time: 15m
        alertname: KafkaConsumerGroupStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, consumergroup: g, topic: t }
            exp_annotations:
              summary: g has unread records in a partition of t and commits nothing there
              runbook: docs/operations/alerts.md#kafkaconsumergroupstuck
      - { eval_time: 22m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }

  - name: KafkaConsumerGroupStuck needs no series of partitions, and lasts through a change of the coordinator
    interval: 1m
    input_series:
      - series: 'odradek_consumergroup_stalled_partitions{job="odradek",instance="n1",consumergroup="g",topic="t"}'
        values: 1x6 stale
      - series: 'odradek_consumergroup_stalled_partitions{job="odradek",instance="n2",consumergroup="g",topic="t"}'
        values: _x7 0 1x10 0x10
    alert_rule_test:
      - eval_time: 11m
        alertname: KafkaConsumerGroupStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, consumergroup: g, topic: t }
            exp_annotations:
              summary: g has unread records in a partition of t and commits nothing there
              runbook: docs/operations/alerts.md#kafkaconsumergroupstuck
      - { eval_time: 23m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }

  - name: KafkaConsumerGroupStuck ignores a marker, rare commits and rare records
    interval: 1m
    input_series:
      - series: 'kafka_consumergroup_lag_sum{job="odradek",instance="n1",consumergroup="marker",topic="t"}'
        values: 1x30
      - series: 'kafka_consumergroup_current_offset_sum{job="odradek",instance="n1",consumergroup="marker",topic="t"}'
        values: 1x30
      - series: 'odradek_consumergroup_stalled_partitions{job="odradek",instance="n1",consumergroup="marker",topic="t"}'
        values: 0x30
      - series: 'odradek_consumergroup_readable_lag{job="odradek",instance="n1",consumergroup="slow",topic="t",partition="0"}'
        values: 9x30
      - series: 'kafka_consumergroup_current_offset{job="odradek",instance="n1",consumergroup="slow",topic="t",partition="0"}'
        values: 0x4 1x4 2x4 3x4 4x4
      - series: 'kafka_consumergroup_current_offset_sum{job="odradek",instance="n1",consumergroup="slow",topic="t"}'
        values: 0x4 1x4 2x4 3x4 4x4
      - series: 'odradek_consumergroup_stalled_partitions{job="odradek",instance="n1",consumergroup="slow",topic="t"}'
        values: 0 1x3 0x25
      - series: 'odradek_consumergroup_stalled_partitions{job="odradek",instance="n1",consumergroup="cron",topic="t"}'
        values: 0 1x3 0 1x3 0 1x3 0 1x3 0 1x3
      - series: 'odradek_consumergroup_readable_lag{job="odradek",instance="n1",consumergroup="idle",topic="t",partition="0"}'
        values: 0x10 1 0x15
      - series: 'kafka_consumergroup_current_offset{job="odradek",instance="n1",consumergroup="idle",topic="t",partition="0"}'
        values: 0x11 1x15
      - series: 'kafka_consumergroup_current_offset_sum{job="odradek",instance="n1",consumergroup="idle",topic="t"}'
        values: 0x11 1x15
    alert_rule_test:
      - { eval_time: 11m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }
      - { eval_time: 22m, alertname: KafkaConsumerGroupStuck, exp_alerts: [] }

  - name: KafkaConsumerGroupFallingBehind ignores a group that catches up
    interval: 1m
    input_series:
      - series: 'kafka_consumergroup_lag_sum{job="odradek",instance="n1",consumergroup="g",topic="t"}'
        values: 40000-1000x20 21000+1000x40
    alert_rule_test:
      - { eval_time: 20m, alertname: KafkaConsumerGroupFallingBehind, exp_alerts: [] }
      - eval_time: 50m
        alertname: KafkaConsumerGroupFallingBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, consumergroup: g, topic: t }
            exp_annotations:
              summary: The lag of g on t is 50000 and growing
              runbook: docs/operations/alerts.md#kafkaconsumergroupfallingbehind

  - name: KafkaConsumerNearRetention ignores a new topic and a group without commits, and survives two leaders in one scrape
    interval: 1m
    input_series:
      - series: 'kafka_consumergroup_lag{job="odradek",instance="n1",consumergroup="g",topic="t",partition="0"}'
        values: 9500x20
      - series: 'kafka_consumergroup_current_offset{job="odradek",instance="n1",consumergroup="g",topic="t",partition="0"}'
        values: 500x20
      - series: 'kafka_consumergroup_lag{job="odradek",instance="n1",consumergroup="new",topic="t",partition="0"}'
        values: 9600x20
      - series: 'kafka_topic_partition_current_offset{job="odradek",instance="n1",topic="t",partition="0"}'
        values: 10000x20
      - series: 'kafka_topic_partition_oldest_offset{job="odradek",instance="n1",topic="t",partition="0"}'
        values: 0x10 400x10
      - series: 'kafka_topic_partition_current_offset{job="odradek",instance="n2",topic="t",partition="0"}'
        values: 10000x20
      - series: 'kafka_topic_partition_oldest_offset{job="odradek",instance="n2",topic="t",partition="0"}'
        values: 0x10 400x10
    alert_rule_test:
      - { eval_time: 10m, alertname: KafkaConsumerNearRetention, exp_alerts: [] }
      - eval_time: 17m
        alertname: KafkaConsumerNearRetention
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, consumergroup: g, topic: t, partition: '0' }
            exp_annotations:
              summary: Retention is about to delete records of t-0 that g has not read
              runbook: docs/operations/alerts.md#kafkaconsumernearretention

  - name: KafkaShareGroupStuck ignores a group that makes progress
    interval: 1m
    input_series:
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="g",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="g",topic="t"}'
        values: 0+10x20 200x30
    alert_rule_test:
      - { eval_time: 20m, alertname: KafkaShareGroupStuck, exp_alerts: [] }
      - eval_time: 45m
        alertname: KafkaShareGroupStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: g, topic: t }
            exp_annotations:
              summary: g has a lag of 50 on t and its start offsets do not move
              runbook: docs/operations/alerts.md#kafkasharegroupstuck

  - name: KafkaShareGroupStuck ignores a rate limit, a pause, and a delay and a back-off unless due jobs do not run
    interval: 1m
    input_series:
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="limited",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="limited",topic="t"}'
        values: 0x50
      - series: 'odradek_queue_rate_limited{job="odradek",instance="n2",group="limited",topic="t",partition="0"}'
        values: 1x50
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="paused",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="paused",topic="t"}'
        values: 0x50
      - series: 'odradek_queue_paused{job="odradek",instance="n2",group="paused",topic="t",partition="0"}'
        values: 1x50
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="delay",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="delay",topic="t"}'
        values: 0x50
      - series: 'odradek_queue_jobs_delayed{job="odradek",instance="n1",group="delay",topic="t",partition="0"}'
        values: 50x50
      - series: 'odradek_queue_jobs_waiting{job="odradek",instance="n1",group="delay",topic="t",partition="0"}'
        values: 0x50
      - series: 'odradek_queue_finished_offsets{job="odradek",instance="n1",group="delay",topic="t",partition="0"}'
        values: 0x50
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="busy",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="busy",topic="t"}'
        values: 0x50
      - series: 'odradek_queue_jobs_delayed{job="odradek",instance="n1",group="busy",topic="t",partition="0"}'
        values: 1x50
      - series: 'odradek_queue_jobs_waiting{job="odradek",instance="n1",group="busy",topic="t",partition="0"}'
        values: 49x50
      - series: 'odradek_queue_finished_offsets{job="odradek",instance="n1",group="busy",topic="t",partition="0"}'
        values: 0+10x50
      - series: 'kafka_sharegroup_lag_sum{job="odradek",instance="n1",group="no-workers",topic="t"}'
        values: 50x50
      - series: 'kafka_sharegroup_start_offset_sum{job="odradek",instance="n1",group="no-workers",topic="t"}'
        values: 0x50
      - series: 'odradek_queue_jobs_delayed{job="odradek",instance="n1",group="no-workers",topic="t",partition="0"}'
        values: 1x50
      - series: 'odradek_queue_jobs_waiting{job="odradek",instance="n1",group="no-workers",topic="t",partition="0"}'
        values: 49x50
      - series: 'odradek_queue_finished_offsets{job="odradek",instance="n1",group="no-workers",topic="t",partition="0"}'
        values: 0x50
    alert_rule_test:
      - eval_time: 45m
        alertname: KafkaShareGroupStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: no-workers, topic: t }
            exp_annotations:
              summary: 'no-workers has a lag of 50 on t and its start offsets do not move'
              runbook: docs/operations/alerts.md#kafkasharegroupstuck

  - name: KafkaSharePartitionStalled ignores a short stall
    interval: 1m
    input_series:
      - series: 'odradek_share_partition_stalled{job="odradek",instance="n1",group="g",topic="t",partition="0",reason="state-writes"}'
        values: 1 1 stale _ _ 1x5
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaSharePartitionStalled, exp_alerts: [] }
      - { eval_time: 3m, alertname: KafkaSharePartitionStalled, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaSharePartitionStalled
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: g, topic: t, reason: state-writes }
            exp_annotations:
              summary: 'g is stalled on 1 partitions of t: state-writes'
              runbook: docs/operations/alerts.md#kafkasharepartitionstalled

  - name: KafkaQueueJobsFailing fires within two minutes, lasts through a long back-off and a leader change, and ends with the fix
    interval: 30s
    input_series:
      - series: 'odradek_queue_attempts_failed_total{job="odradek",instance="n1",group="q",topic="q",partition="0"}'
        values: 0x3 2x15 stale
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="q",topic="q",partition="0"}'
        values: 0x19 stale
      - series: 'odradek_queue_jobs_retrying{job="odradek",instance="n1",group="q",topic="q",partition="0"}'
        values: 0x3 2x15 stale
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n2",group="q",topic="q",partition="0"}'
        values: _x21 0x20 2x10
      - series: 'odradek_queue_jobs_retrying{job="odradek",instance="n2",group="q",topic="q",partition="0"}'
        values: _x21 2x20 0x10
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - eval_time: 3m
        alertname: KafkaQueueJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: q }
            exp_annotations:
              summary: The jobs of queue q are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
      - eval_time: 11m
        alertname: KafkaQueueJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: q }
            exp_annotations:
              summary: The jobs of queue q are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
      - eval_time: 20m
        alertname: KafkaQueueJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: q }
            exp_annotations:
              summary: The jobs of queue q are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
      - { eval_time: 22m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }

  - name: KafkaQueueJobsFailing fires for a queue that was healthy, also if its jobs die without a retry
    interval: 30s
    input_series:
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="q",topic="q",partition="0"}'
        values: 0+10x4 40x30
      - series: 'odradek_queue_jobs_retrying{job="odradek",instance="n1",group="q",topic="q",partition="0"}'
        values: 0x4 20x30
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="fatal",topic="fatal",partition="0"}'
        values: 0+10x4 40x30
      - series: 'odradek_queue_attempts_failed_total{job="odradek",instance="n1",group="fatal",topic="fatal",partition="0"}'
        values: 0x4 10+10x30
    alert_rule_test:
      - { eval_time: 2m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - eval_time: 5m
        alertname: KafkaQueueJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: q }
            exp_annotations:
              summary: The jobs of queue q are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
          - exp_labels: { severity: warning, job: odradek, group: fatal }
            exp_annotations:
              summary: The jobs of queue fatal are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
      - eval_time: 15m
        alertname: KafkaQueueJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: q }
            exp_annotations:
              summary: The jobs of queue q are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
          - exp_labels: { severity: warning, job: odradek, group: fatal }
            exp_annotations:
              summary: The jobs of queue fatal are failing
              runbook: docs/operations/alerts.md#kafkaqueuejobsfailing

  - name: KafkaQueueJobsFailing ignores a flaky job, a deployment and a restarted leader
    interval: 30s
    input_series:
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="flaky",topic="flaky",partition="0"}'
        values: 0+50x4 200x20
      - series: 'odradek_queue_attempts_failed_total{job="odradek",instance="n1",group="flaky",topic="flaky",partition="0"}'
        values: 0+1x4 4x20
      - series: 'odradek_queue_jobs_retrying{job="odradek",instance="n1",group="flaky",topic="flaky",partition="0"}'
        values: 0 1x24
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="deployed",topic="deployed",partition="0"}'
        values: 0x4 10x20
      - series: 'odradek_queue_attempts_failed_total{job="odradek",instance="n1",group="deployed",topic="deployed",partition="0"}'
        values: 0x3 10x20
      - series: 'odradek_queue_jobs_retrying{job="odradek",instance="n1",group="deployed",topic="deployed",partition="0"}'
        values: 0x3 10 0x20
      - series: 'odradek_queue_jobs_completed_total{job="odradek",instance="n1",group="restarted",topic="restarted",partition="0"}'
        values: 900x4 0x20
      - series: 'odradek_queue_attempts_failed_total{job="odradek",instance="n1",group="restarted",topic="restarted",partition="0"}'
        values: 5000x4 0x20
    alert_rule_test:
      - { eval_time: 2m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - { eval_time: 3m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - { eval_time: 4m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - { eval_time: 5m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }
      - { eval_time: 10m, alertname: KafkaQueueJobsFailing, exp_alerts: [] }

  - name: KafkaQueueDeadJobs lasts through a missing sample, and ends with the retry
    interval: 1m
    input_series:
      - series: 'odradek_queue_jobs_dead{job="odradek",instance="n1",group="g",topic="t",partition="0"}'
        values: 0 0 3 3 stale 3 0 0
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaQueueDeadJobs, exp_alerts: [] }
      - { eval_time: 6m, alertname: KafkaQueueDeadJobs, exp_alerts: [] }
      - eval_time: 4m
        alertname: KafkaQueueDeadJobs
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: g }
            exp_annotations:
              summary: 'Queue g has 3 dead jobs'
              runbook: docs/operations/alerts.md#kafkaqueuedeadjobs

  - name: KafkaShareLocksExpiring ignores one crashed consumer
    interval: 1m
    input_series:
      - series: 'kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total{job="odradek",instance="n1",group="g",topic="t",partition="0"}'
        values: 0 500x19 500+120x30
    alert_rule_test:
      - { eval_time: 17m, alertname: KafkaShareLocksExpiring, exp_alerts: [] }
      - eval_time: 45m
        alertname: KafkaShareLocksExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: g, topic: t }
            exp_annotations:
              summary: g lets 2 locks per second expire on t
              runbook: docs/operations/alerts.md#kafkasharelocksexpiring

  - name: KafkaDeadLettersHeld ignores a leader change, and sums over brokers
    interval: 1m
    input_series:
      - series: 'odradek_share_dead_letters_held{job="odradek",instance="n1"}'
        values: 0 9 0x5 3x10
      - series: 'odradek_share_dead_letters_held{job="odradek",instance="n1",group="g"}'
        values: 0 9 0x5 3x10
      - series: 'odradek_share_dead_letters_held{job="odradek",instance="n2",group="g"}'
        values: 0 0 0x5 4x10
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaDeadLettersHeld, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaDeadLettersHeld
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, group: g }
            exp_annotations:
              summary: 7 records of g cannot be written to its dead-letter topic
              runbook: docs/operations/alerts.md#kafkadeadlettersheld

  - name: KafkaShareRecordsExpiring fires while the series exists
    interval: 1m
    input_series:
      - series: 'odradek_share_records_expiring{job="odradek",instance="n1",group="g",topic="t",partition="0"}'
        values: _x5 1x5
    alert_rule_test:
      - { eval_time: 3m, alertname: KafkaShareRecordsExpiring, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaShareRecordsExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, group: g, topic: t }
            exp_annotations:
              summary: Unfinished records of g have used half of the retention of t
              runbook: docs/operations/alerts.md#kafkasharerecordsexpiring

  - name: KafkaShareRecordsLost fires for an hour after the first loss and after a later one
    interval: 1m
    input_series:
      - series: 'odradek_share_records_lost_total{job="odradek",instance="n1",group="g",topic="t",partition="0"}'
        values: _x5 3x90 4x10
    alert_rule_test:
      - { eval_time: 3m, alertname: KafkaShareRecordsLost, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaShareRecordsLost
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, group: g, topic: t }
            exp_annotations:
              summary: Records of t were deleted before g finished them
              runbook: docs/operations/alerts.md#kafkasharerecordslost
      - { eval_time: 80m, alertname: KafkaShareRecordsLost, exp_alerts: [] }
      - eval_time: 100m
        alertname: KafkaShareRecordsLost
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, group: g, topic: t }
            exp_annotations:
              summary: Records of t were deleted before g finished them
              runbook: docs/operations/alerts.md#kafkasharerecordslost

  - name: KafkaStreamsGroupNotReady ignores an application that starts
    interval: 1m
    input_series:
      - series: 'kafka_server_group_coordinator_metrics_streams_group_count{job="odradek",instance="n1",state="NotReady"}'
        values: 1x3 0x5 2x20
      - series: 'kafka_server_group_coordinator_metrics_streams_group_count{job="odradek",instance="n1",state="Stable"}'
        values: 5x30
    alert_rule_test:
      - { eval_time: 12m, alertname: KafkaStreamsGroupNotReady, exp_alerts: [] }
      - eval_time: 25m
        alertname: KafkaStreamsGroupNotReady
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: 2 streams groups wait for their topics and process nothing
              runbook: docs/operations/alerts.md#kafkastreamsgroupnotready

  - name: A job of any name scrapes two clusters and other programs
    interval: 1m
    input_series:
      - series: 'up{job="pods",namespace="a",instance="n1"}'
        values: 1x5 0x20
      - series: 'odradek_metrics_failed_collectors{job="pods",namespace="a",instance="n1"}'
        values: 0x5 stale
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="pods",namespace="a",instance="n1"}'
        values: 1x5 stale
      - series: 'up{job="pods",namespace="b",instance="n2"}'
        values: 1x20
      - series: 'odradek_metrics_failed_collectors{job="pods",namespace="b",instance="n2"}'
        values: 0x20
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="pods",namespace="b",instance="n2"}'
        values: 1x20
      - series: 'nodejs_eventloop_lag_p99_seconds{job="pods",namespace="b",instance="n2"}'
        values: 0.25x20
      - series: 'up{job="pods",namespace="shop",instance="web"}'
        values: 1x10 0x20
      - series: 'nodejs_eventloop_lag_p99_seconds{job="pods",namespace="shop",instance="web"}'
        values: 0.25x10
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaNoActiveController, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaNoActiveController
        exp_alerts:
          - exp_labels: { severity: critical, job: pods, namespace: a }
            exp_annotations:
              summary: The cluster has 0 active controllers instead of 1
              runbook: docs/operations/alerts.md#kafkanoactivecontroller
      - eval_time: 8m
        alertname: KafkaEventLoopLag
        exp_alerts:
          - exp_labels: { severity: warning, job: pods, namespace: b, instance: n2 }
            exp_annotations:
              summary: The event loop of n2 is 250ms late at p99
              runbook: docs/operations/alerts.md#kafkaeventlooplag
      - eval_time: 20m
        alertname: KafkaBrokerDown
        exp_alerts:
          - exp_labels: { severity: critical, job: pods, namespace: a, instance: n1 }
            exp_annotations:
              summary: n1 cannot be scraped
              runbook: docs/operations/alerts.md#kafkabrokerdown

  - name: KafkaBrokerIsolated waits for a minute
    interval: 1m
    input_series:
      - series: 'odradek_broker_isolated{job="odradek",instance="n1"}'
        values: 0x5 1x15
    alert_rule_test:
      - { eval_time: 6m, alertname: KafkaBrokerIsolated, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaBrokerIsolated
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 is cut off from the cluster and refuses clients
              runbook: docs/operations/alerts.md#kafkabrokerisolated

  - name: KafkaMetadataConflict fires at once
    interval: 1m
    input_series:
      - series: 'odradek_broker_metadata_conflict{job="odradek",instance="n1"}'
        values: 0x5 1x5
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaMetadataConflict, exp_alerts: [] }
      - eval_time: 6m
        alertname: KafkaMetadataConflict
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 serves no partitions, because the metadata went back in time
              runbook: docs/operations/alerts.md#kafkametadataconflict

  - name: KafkaBrokerLinkBroken ignores a short failure
    interval: 1m
    input_series:
      - series: 'odradek_unreachable_brokers{job="odradek",instance="n1"}'
        values: 0 2 0x3 2x15
    alert_rule_test:
      - { eval_time: 2m, alertname: KafkaBrokerLinkBroken, exp_alerts: [] }
      - eval_time: 9m
        alertname: KafkaBrokerLinkBroken
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: n1 cannot reach 2 other brokers
              runbook: docs/operations/alerts.md#kafkabrokerlinkbroken

  - name: KafkaBrokerDegraded names the cause, outlasts a change of controller, and ignores a short fault
    interval: 30s
    input_series:
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n1",broker="1",cause="slow-disk",subject="/data",outcome="demoted"}'
        values: 0.06x3 stale
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n2",broker="1",cause="slow-disk",subject="/data",outcome="demoted"}'
        values: _x5 0.06x3 stale
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n2",broker="2",cause="slow-link",subject="1,3",outcome="limit"}'
        values: 0.2x8 stale
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n2",broker="3",cause="starved-cpu",subject="",outcome="limit"}'
        values: 0.09x8 stale
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n2",broker="4",cause="slow-disk",subject="/data",outcome="limit"}'
        values: _x4 0.06 stale
      - series: 'odradek_controller_degraded_broker_latency_seconds{job="odradek",instance="n2",broker="5",cause="broken-link",subject="1",outcome="limit"}'
        values: 0x8 stale
    alert_rule_test:
      - { eval_time: 1m, alertname: KafkaBrokerDegraded, exp_alerts: [] }
      - eval_time: 3m
        alertname: KafkaBrokerDegraded
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, broker: '1', cause: slow-disk, subject: /data }
            exp_annotations:
              summary: 'Broker 1 is degraded: a write to /data takes 60ms'
              runbook: docs/operations/alerts.md#kafkabrokerdegraded
          - exp_labels: { severity: warning, job: odradek, broker: '2', cause: slow-link, subject: '1,3' }
            exp_annotations:
              summary: 'Broker 2 is degraded: a round trip to brokers 1,3 takes 200ms'
              runbook: docs/operations/alerts.md#kafkabrokerdegraded
          - exp_labels: { severity: warning, job: odradek, broker: '3', cause: starved-cpu }
            exp_annotations:
              summary: 'Broker 3 is degraded: waiting for a CPU takes 90ms'
              runbook: docs/operations/alerts.md#kafkabrokerdegraded
      - { eval_time: 6m, alertname: KafkaBrokerDegraded, exp_alerts: [] }

  - name: KafkaBrokerExcluded ignores earlier exclusions
    interval: 1m
    input_series:
      - series: 'odradek_controller_broker_exclusions_total{job="odradek",instance="n1"}'
        values: 3x5 4x15
    alert_rule_test:
      - { eval_time: 5m, alertname: KafkaBrokerExcluded, exp_alerts: [] }
      - eval_time: 8m
        alertname: KafkaBrokerExcluded
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: A broker has stalled repeatedly and was excluded from ISRs and leadership
              runbook: docs/operations/alerts.md#kafkabrokerexcluded

  - name: KafkaLongMaintenance waits for 12 hours
    interval: 1m
    input_series:
      - series: 'odradek_controller_brokers_in_maintenance{job="odradek",instance="n1"}'
        values: 2x730
    alert_rule_test:
      - { eval_time: 11h, alertname: KafkaLongMaintenance, exp_alerts: [] }
      - eval_time: 12h
        alertname: KafkaLongMaintenance
        exp_alerts:
          - exp_labels: { severity: info, job: odradek }
            exp_annotations:
              summary: 2 brokers are still in maintenance
              runbook: docs/operations/alerts.md#kafkalongmaintenance

  - name: KafkaCertificateExpiring names the certificate
    interval: 1m
    input_series:
      - series: 'odradek_tls_certificate_expiring{job="odradek",instance="n1",owner="listener SSL",store="key",subject="CN=a"}'
        values: 0x5 1x15
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaCertificateExpiring, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1, owner: listener SSL, store: key, subject: CN=a }
            exp_annotations:
              summary: The certificate of CN=a for listener SSL on n1 needs renewal
              runbook: docs/operations/alerts.md#kafkacertificateexpiring

  - name: KafkaCertificateExpired fires at the expiry
    interval: 1m
    input_series:
      - series: 'odradek_tls_certificate_expiry_timestamp_seconds{job="odradek",instance="n1",owner="listener SSL",store="key",subject="CN=a"}'
        values: 400x20
    alert_rule_test:
      - { eval_time: 6m, alertname: KafkaCertificateExpired, exp_alerts: [] }
      - eval_time: 7m
        alertname: KafkaCertificateExpired
        exp_alerts:
          - exp_labels: { severity: critical, job: odradek, instance: n1, owner: listener SSL, store: key, subject: CN=a }
            exp_annotations:
              summary: The certificate of CN=a for listener SSL on n1 has expired
              runbook: docs/operations/alerts.md#kafkacertificateexpired

  - name: KafkaCertificateRefused fires until the stores are adopted
    interval: 1m
    input_series:
      - series: 'odradek_tls_reload_refused{job="odradek",instance="n1",owner="listener SSL"}'
        values: 0x5 1x9 0x5
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaCertificateRefused, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaCertificateRefused
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1, owner: listener SSL }
            exp_annotations:
              summary: n1 refuses the changed TLS stores of listener SSL; do not restart it
              runbook: docs/operations/alerts.md#kafkacertificaterefused
      - { eval_time: 18m, alertname: KafkaCertificateRefused, exp_alerts: [] }

  - name: KafkaBackupOverdue uses each location's limit, and ends when any broker knows a new backup
    interval: 1m
    input_series:
      - series: 'odradek_backup_age_seconds{job="odradek",instance="n1",backup_location="s3://hourly"}'
        values: 6900+60x15 0+60x9
      - series: 'odradek_backup_age_seconds{job="odradek",instance="n2",backup_location="s3://hourly"}'
        values: 6900+60x25
      - series: 'odradek_backup_max_age_seconds{job="odradek",instance="n1",backup_location="s3://hourly"}'
        values: 7200x25
      - series: 'odradek_backup_age_seconds{job="odradek",instance="n1",backup_location="s3://daily"}'
        values: 50000+60x25
      - series: 'odradek_backup_max_age_seconds{job="odradek",instance="n1",backup_location="s3://daily"}'
        values: 93600x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaBackupOverdue, exp_alerts: [] }
      - eval_time: 15m
        alertname: KafkaBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, backup_location: 's3://hourly' }
            exp_annotations:
              summary: The last good backup in s3://hourly is 2h 10m 0s old
              runbook: docs/operations/alerts.md#kafkabackupoverdue
      - { eval_time: 18m, alertname: KafkaBackupOverdue, exp_alerts: [] }

  - name: KafkaMirrorLag reports the slowest topic
    interval: 1m
    input_series:
      - series: 'odradek_mirror_lag_seconds{job="odradek",instance="n1",link="east",topic="a"}'
        values: 0x5 120x20
      - series: 'odradek_mirror_lag_seconds{job="odradek",instance="n1",link="east",topic="b"}'
        values: 1x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaMirrorLag, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaMirrorLag
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, link: east }
            exp_annotations:
              summary: Link east is 2m 0s behind its source
              runbook: docs/operations/alerts.md#kafkamirrorlag

  - name: KafkaMirrorProblem names the problem, and ignores the groups that the operator left out
    interval: 1m
    input_series:
      - series: 'odradek_mirror_problems{job="odradek",instance="n1",link="east",problem="topic-exists"}'
        values: _x5 1x20
      - series: 'odradek_mirror_problems{job="odradek",instance="n1",link="east",problem="group-not-selected"}'
        values: 1x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaMirrorProblem, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaMirrorProblem
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, link: east, problem: topic-exists }
            exp_annotations:
              summary: Link east reports topic-exists
              runbook: docs/operations/alerts.md#kafkamirrorproblem

  - name: KafkaMirrorMissedRecords fires on a new gap
    interval: 1m
    input_series:
      - series: 'odradek_mirror_missed_offsets_total{job="odradek",instance="n1",link="east"}'
        values: 0x9 50x20
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaMirrorMissedRecords, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaMirrorMissedRecords
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, link: east }
            exp_annotations:
              summary: The source of link east deleted records before they were copied
              runbook: docs/operations/alerts.md#kafkamirrormissedrecords

  - name: KafkaMirrorOffsetsStale ignores a link that is stopped or behind
    interval: 1m
    input_series:
      - series: 'odradek_mirror_group_offsets_age_seconds{job="odradek",instance="n1",link="east"}'
        values: 1x5 90+60x20
      - series: 'odradek_mirror_lag_seconds{job="odradek",instance="n1",link="east",topic="a"}'
        values: 0x25
      - series: 'odradek_mirror_group_offsets_age_seconds{job="odradek",instance="n1",link="stopped"}'
        values: 900x25
      - series: 'odradek_mirror_group_offsets_age_seconds{job="odradek",instance="n1",link="behind"}'
        values: 900x25
      - series: 'odradek_mirror_lag_seconds{job="odradek",instance="n1",link="behind",topic="b"}'
        values: 900x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaMirrorOffsetsStale, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaMirrorOffsetsStale
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, link: east }
            exp_annotations:
              summary: Link east copies records, but no group offsets
              runbook: docs/operations/alerts.md#kafkamirroroffsetsstale

  - name: KafkaMirrorSwitchStuck ignores a finished switch
    interval: 1m
    input_series:
      - series: 'odradek_mirror_partitions{job="odradek",instance="n1",link="east",state="truncating"}'
        values: _x5 3x20
      - series: 'odradek_mirror_partitions{job="odradek",instance="n1",link="east",state="stopped"}'
        values: 2x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaMirrorSwitchStuck, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaMirrorSwitchStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, link: east, state: truncating }
            exp_annotations:
              summary: Link east has 3 partitions that are still truncating
              runbook: docs/operations/alerts.md#kafkamirrorswitchstuck

  - name: KafkaMirrorFenced leaves time for a failback
    interval: 1m
    input_series:
      - series: 'odradek_mirror_fenced_partitions{job="odradek",instance="n1"}'
        values: _x5 4x20
    alert_rule_test:
      - { eval_time: 18m, alertname: KafkaMirrorFenced, exp_alerts: [] }
      - eval_time: 22m
        alertname: KafkaMirrorFenced
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek }
            exp_annotations:
              summary: 4 partitions refuse writes and follow no other site
              runbook: docs/operations/alerts.md#kafkamirrorfenced

  - name: KafkaRemoteUploadLag reports the slowest topic
    interval: 1m
    input_series:
      - series: 'odradek_remote_upload_lag_seconds{job="odradek",instance="n1",topic="a"}'
        values: 0x5 600x20
      - series: 'odradek_remote_upload_lag_seconds{job="odradek",instance="n1",topic="b"}'
        values: 30x25
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaRemoteUploadLag, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaRemoteUploadLag
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: The uploads of n1 are 10m 0s behind
              runbook: docs/operations/alerts.md#kafkaremoteuploadlag

  - name: KafkaRemoteStorageFailing ignores a short failure
    interval: 1m
    input_series:
      - series: 'odradek_remote_partitions_failing{job="odradek",instance="n1",topic="a"}'
        values: 0x5 2x20
      - series: 'odradek_remote_partitions_failing{job="odradek",instance="n1",topic="b"}'
        values: 0 1 1 0x22
    alert_rule_test:
      - { eval_time: 8m, alertname: KafkaRemoteStorageFailing, exp_alerts: [] }
      - eval_time: 12m
        alertname: KafkaRemoteStorageFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: odradek, instance: n1 }
            exp_annotations:
              summary: Tiered storage fails for 2 partitions on n1
              runbook: docs/operations/alerts.md#kafkaremotestoragefailing

  - name: KafkaGuardUnavailable ignores an update, an unready node and other programs
    interval: 1m
    input_series:
      - series: 'kube_deployment_status_replicas_available{namespace="a",deployment="dead-guard"}'
        values: 0x20
      - series: 'up{job="odradek",namespace="a",pod="dead-0"}'
        values: 1x20
      - series: 'kube_deployment_status_replicas_available{namespace="a",deployment="healthy-guard"}'
        values: 1x20
      - series: 'up{job="odradek",namespace="a",pod="healthy-0"}'
        values: 1x20
      - series: 'kube_deployment_status_replicas_available{namespace="a",deployment="updating-guard"}'
        values: 0x20
      - series: 'up{job="odradek",namespace="a",pod="updating-0"}'
        values: 1x20
      - series: 'kube_deployment_status_replicas_available{namespace="a",deployment="waiting-guard"}'
        values: 0x20
      - series: 'up{job="odradek",namespace="a",pod="waiting-0"}'
        values: 1x20
      - series: 'kube_deployment_status_replicas_available{namespace="a",deployment="foreign-guard"}'
        values: 0x20
      - series: 'up{job="other",namespace="a",pod="foreign-0"}'
        values: 1x20
      - series: 'kube_statefulset_status_replicas_ready{namespace="a",statefulset="dead"}'
        values: 3x20
      - series: 'kube_statefulset_replicas{namespace="a",statefulset="dead"}'
        values: 3x20
      - series: 'kube_statefulset_status_replicas_updated{namespace="a",statefulset="dead"}'
        values: 3x20
      - series: 'kube_statefulset_status_replicas_updated{namespace="a",statefulset="updating"}'
        values: 1x10 2x10
      - series: 'kube_statefulset_status_replicas_ready{namespace="a",statefulset="waiting"}'
        values: 2x20
      - series: 'kube_statefulset_replicas{namespace="a",statefulset="waiting"}'
        values: 3x20
    alert_rule_test:
      - { eval_time: 14m, alertname: KafkaGuardUnavailable, exp_alerts: [] }
      - eval_time: 18m
        alertname: KafkaGuardUnavailable
        exp_alerts:
          - exp_labels: { severity: warning, namespace: a, statefulset: dead }
            exp_annotations:
              summary: The guard of dead is down or blocked, so no pod is updated
              runbook: docs/operations/alerts.md#kafkaguardunavailable
