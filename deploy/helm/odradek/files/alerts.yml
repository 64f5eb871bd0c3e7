# Generated from deploy/prometheus/alerts.yml by `npm run manifests`.
# Nodes with the same job, namespace and kafka_cluster labels are one cluster; the last two are optional.
# Runbooks: docs/operations/alerts.md.
groups:
  - name: kafka-availability
    rules:
      # The `up` series of Odradek's nodes, in a job of any name that may scrape other programs too. A node that is down exports nothing,
      # so the rule remembers it. Only labels can identify a node that has never responded.
      - record: odradek:up
        expr: >-
          up and on (job, instance, pod) (odradek_metrics_failed_collectors or last_over_time(odradek:up[6h])
          or up{job=~"odradek.*"} or up{app_kubernetes_io_name="odradek"})
      # A standby may be out of date, so only the active controller counts.
      - alert: KafkaOfflinePartitions
        expr: >-
          max by (job, namespace, kafka_cluster) (kafka_controller_kafkacontroller_offlinepartitionscount
          and on (job, instance) kafka_controller_kafkacontroller_activecontrollercount == 1) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions have no leader'
          runbook: docs/operations/alerts.md#kafkaofflinepartitions
      - alert: KafkaUnderMinIsr
        expr: sum by (job, namespace, kafka_cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions are below min.insync.replicas and reject acks=all'
          runbook: docs/operations/alerts.md#kafkaunderminisr
      - alert: KafkaReplicaRepairBlocked
        expr: max by (job, namespace, kafka_cluster, reason) (odradek_controller_repairs_blocked) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} partitions of a lost broker cannot be repaired ({{ $labels.reason }})'
          runbook: docs/operations/alerts.md#kafkareplicarepairblocked
      - alert: KafkaZnodeIgnored
        expr: max by (job, namespace, kafka_cluster) (odradek_controller_ignored_znodes) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The controller ignores {{ $value }} znodes that another program wrote'
          runbook: docs/operations/alerts.md#kafkaznodeignored
      # The second term keeps the sum defined when no controller responds.
      - alert: KafkaNoActiveController
        expr: sum by (job, namespace, kafka_cluster) (kafka_controller_kafkacontroller_activecontrollercount or 0 * odradek:up) != 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The cluster has {{ $value }} active controllers instead of 1'
          runbook: docs/operations/alerts.md#kafkanoactivecontroller
      - alert: KafkaControllerStalled
        expr: odradek_controller_responsive == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'The controller on {{ $labels.instance }} does not report its status'
          runbook: docs/operations/alerts.md#kafkacontrollerstalled
      - alert: KafkaBrokerDown
        expr: odradek:up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot be scraped'
          runbook: docs/operations/alerts.md#kafkabrokerdown
      - alert: KafkaMetricsLoginMissing
        expr: odradek_metrics_withheld_series > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} withholds the metrics of topics and groups, so their alerts cannot fire'
          runbook: docs/operations/alerts.md#kafkametricsloginmissing
      - alert: KafkaBrokerFenced
        expr: >-
          max by (job, namespace, kafka_cluster) (kafka_controller_kafkacontroller_fencedbrokercount
          and on (job, instance) kafka_controller_kafkacontroller_activecontrollercount == 1) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} registered brokers are fenced'
          runbook: docs/operations/alerts.md#kafkabrokerfenced
      - alert: KafkaUncleanLeaderElection
        # increase() misses the elections before a controller's first scrape, as after a power loss.
        expr: >-
          sum by (job, namespace, kafka_cluster) (increase(kafka_controller_controllerstats_uncleanleaderelections_total[5m])) > 0
          or time() - max by (job, namespace, kafka_cluster) (odradek_controller_last_unclean_election_timestamp_seconds > 0) < 900
        labels: { severity: critical }
        annotations:
          summary: 'An unclean leader election may have lost acknowledged records'
          runbook: docs/operations/alerts.md#kafkauncleanleaderelection

      # A corrupt replica counts until it has been fetched again.
      - alert: KafkaRecordsSetAside
        expr: odradek_set_aside_logs > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} holds set-aside records that consumers cannot read'
          runbook: docs/operations/alerts.md#kafkarecordssetaside

  - name: kafka-replication
    rules:
      # Shorter periods are normal in a rolling restart.
      - alert: KafkaUnderReplicatedPartitions
        expr: sum by (job, namespace, kafka_cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} partitions are under-replicated'
          runbook: docs/operations/alerts.md#kafkaunderreplicatedpartitions
      # The duration exceeds the range, so that one restart does not fire the alert.
      - alert: KafkaIsrFlapping
        expr: sum by (job, namespace, kafka_cluster) (rate(kafka_server_replicamanager_isrshrinks_total[5m])) > 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Followers keep leaving the ISR'
          runbook: docs/operations/alerts.md#kafkaisrflapping
      - alert: KafkaOfflineLogDir
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has an offline log directory'
          runbook: docs/operations/alerts.md#kafkaofflinelogdir
      - alert: KafkaCorruptReplica
        expr: odradek_log_unreadable_replicas > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has a corrupt replica that no other replaces'
          runbook: docs/operations/alerts.md#kafkacorruptreplica
      - alert: KafkaPreferredLeaderImbalance
        expr: >-
          max by (job, namespace, kafka_cluster)
          (kafka_controller_kafkacontroller_preferredreplicaimbalancecount / kafka_controller_kafkacontroller_globalpartitioncount
          and on (job, instance) kafka_controller_kafkacontroller_activecontrollercount == 1) > 0.2
        for: 30m
        labels: { severity: info }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the partitions are not led by their preferred replica'
          runbook: docs/operations/alerts.md#kafkapreferredleaderimbalance

  - name: kafka-saturation
    rules:
      - alert: KafkaEventLoopLag
        expr: nodejs_eventloop_lag_p99_seconds > 0.1 and on (job, instance) odradek_metrics_failed_collectors
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The event loop of {{ $labels.instance }} is {{ $value | humanizeDuration }} late at p99'
          runbook: docs/operations/alerts.md#kafkaeventlooplag
      - alert: KafkaRequestHandlerBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.3
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is only {{ $value | humanizePercentage }} idle'
          runbook: docs/operations/alerts.md#kafkarequesthandlerbusy
      - alert: KafkaDiskWillFill
        expr: predict_linear(kafka_log_dir_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} will be full within 4 hours'
          runbook: docs/operations/alerts.md#kafkadiskwillfill
      - alert: KafkaDiskLow
        expr: kafka_log_dir_free_bytes / kafka_log_dir_total_bytes < 0.15
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free'
          runbook: docs/operations/alerts.md#kafkadisklow
      - alert: KafkaDiskFull
        expr: odradek_log_dir_full > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} is full and rejects writes'
          runbook: docs/operations/alerts.md#kafkadiskfull
      # The metric is a duration, so the rule needs no `for`, which a change of the cause would restart.
      - alert: KafkaCompactionOverdue
        expr: odradek_log_compaction_overdue_seconds > 3600
        labels: { severity: warning }
        annotations:
          summary: 'Compaction on {{ $labels.instance }} has been due for {{ $value | humanizeDuration }} ({{ $labels.cause }})'
          runbook: docs/operations/alerts.md#kafkacompactionoverdue

  - name: kafka-client-state
    rules:
      - alert: KafkaTooManyProducerIds
        expr: increase(odradek_producer_state_evictions_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has too many producer ids and evicts idle ones'
          runbook: docs/operations/alerts.md#kafkatoomanyproducerids
      - alert: KafkaClientStateNearLimit
        expr: odradek_client_state_usage_ratio{state!="producers"} > 0.8 or increase(odradek_client_state_refusals_total[10m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is at or near its limit on {{ $labels.state }}'
          runbook: docs/operations/alerts.md#kafkaclientstatenearlimit
      - alert: KafkaHangingTransaction
        expr: kafka_server_replicamanager_partitionswithlatetransactionscount > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has a transaction that blocks read_committed consumers'
          runbook: docs/operations/alerts.md#kafkahangingtransaction

  - name: kafka-consumers
    rules:
      # Three sources: the series of each partition; the coordinator's own count, which outlasts the cardinality guard; and the topic's sums,
      # for brokers that report neither. The range of the count bridges a change of the coordinator.
      - alert: KafkaConsumerGroupStuck
        expr: >-
          count by (job, namespace, kafka_cluster, consumergroup, topic)
          (min by (job, namespace, kafka_cluster, consumergroup, topic, partition) (min_over_time(odradek_consumergroup_readable_lag[10m])) > 0
          and max by (job, namespace, kafka_cluster, consumergroup, topic, partition) (changes(kafka_consumergroup_current_offset[10m])) == 0
          and on (job, namespace, kafka_cluster, consumergroup, topic) last_over_time(kafka_consumergroup_current_offset_sum[3m]))
          or max by (job, namespace, kafka_cluster, consumergroup, topic) (last_over_time(odradek_consumergroup_stalled_partitions[3m])) > 0
          or (max by (job, namespace, kafka_cluster, consumergroup, topic) (kafka_consumergroup_lag_sum) > 0
          and max by (job, namespace, kafka_cluster, consumergroup, topic) (changes(kafka_consumergroup_current_offset_sum[10m])) == 0
          unless on (job, namespace, kafka_cluster, consumergroup, topic) odradek_consumergroup_stalled_partitions)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumergroup }} has unread records in a partition of {{ $labels.topic }} and commits nothing there'
          runbook: docs/operations/alerts.md#kafkaconsumergroupstuck
      - alert: KafkaConsumerGroupFallingBehind
        expr: >-
          max by (job, namespace, kafka_cluster, consumergroup, topic) (kafka_consumergroup_lag_sum) > 10000
          and max by (job, namespace, kafka_cluster, consumergroup, topic) (deriv(kafka_consumergroup_lag_sum[15m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The lag of {{ $labels.consumergroup }} on {{ $labels.topic }} is {{ $value }} and growing'
          runbook: docs/operations/alerts.md#kafkaconsumergroupfallingbehind
      # Only partitions that have already lost records to retention count. In a new topic, every consumer starts at the oldest offset.
      # Without a committed offset, the lag is the whole log even for a consumer that started at the end.
      - alert: KafkaConsumerNearRetention
        expr: >-
          max by (job, namespace, kafka_cluster, consumergroup, topic, partition) (kafka_consumergroup_lag)
          / on (job, namespace, kafka_cluster, topic, partition) group_left ()
          max by (job, namespace, kafka_cluster, topic, partition)
          (kafka_topic_partition_current_offset - (kafka_topic_partition_oldest_offset > 0) > 1000) > 0.9
          and on (job, namespace, kafka_cluster, consumergroup, topic, partition) kafka_consumergroup_current_offset
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Retention is about to delete records of {{ $labels.topic }}-{{ $labels.partition }} that {{ $labels.consumergroup }} has not read'
          runbook: docs/operations/alerts.md#kafkaconsumernearretention

  - name: kafka-share-and-streams-groups
    rules:
      - alert: KafkaShareGroupStuck
        # A delayed job holds the start offset. That is healthy if no other job keeps waiting, or if the queue finishes others.
        expr: >-
          max by (job, namespace, kafka_cluster, group, topic) (kafka_sharegroup_lag_sum) > 0
          and max by (job, namespace, kafka_cluster, group, topic) (changes(kafka_sharegroup_start_offset_sum[10m])) == 0
          unless (max by (job, namespace, kafka_cluster, group, topic) (odradek_queue_jobs_delayed) > 0
          and (max by (job, namespace, kafka_cluster, group, topic) (min_over_time(odradek_queue_jobs_waiting[10m])) == 0
          or max by (job, namespace, kafka_cluster, group, topic) (changes(odradek_queue_finished_offsets[10m])) > 0))
          unless max by (job, namespace, kafka_cluster, group, topic) (odradek_queue_paused) > 0
          unless max by (job, namespace, kafka_cluster, group, topic) (odradek_queue_rate_limited) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }} has a lag of {{ $value }} on {{ $labels.topic }} and its start offsets do not move'
          runbook: docs/operations/alerts.md#kafkasharegroupstuck
      - alert: KafkaSharePartitionStalled
        expr: count by (job, namespace, kafka_cluster, group, topic, reason) (odradek_share_partition_stalled) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }} is stalled on {{ $value }} partitions of {{ $labels.topic }}: {{ $labels.reason }}'
          runbook: docs/operations/alerts.md#kafkasharepartitionstalled
      - alert: KafkaQueueJobsFailing
        # Two thirds of the attempts fail. A long back-off has no attempts, so retrying jobs count too while nothing completes: three of them,
        # or one if nothing has completed for an hour.
        expr: >-
          (sum by (job, namespace, kafka_cluster, group) (increase(odradek_queue_attempts_failed_total[2m])) >= 3)
          > 2 * sum by (job, namespace, kafka_cluster, group) (increase(odradek_queue_jobs_completed_total[2m]))
          or (sum by (job, namespace, kafka_cluster, group)
          (max by (job, namespace, kafka_cluster, group, topic, partition) (last_over_time(odradek_queue_jobs_retrying[1m]))) >= 3
          unless sum by (job, namespace, kafka_cluster, group) (increase(odradek_queue_jobs_completed_total[2m])) > 0)
          or (sum by (job, namespace, kafka_cluster, group) (last_over_time(odradek_queue_jobs_retrying[1m])) > 0
          unless sum by (job, namespace, kafka_cluster, group) (increase(odradek_queue_jobs_completed_total[1h])) > 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The jobs of queue {{ $labels.group }} are failing'
          runbook: docs/operations/alerts.md#kafkaqueuejobsfailing
      - alert: KafkaQueueDeadJobs
        # The range bridges a change of the leader or the coordinator.
        expr: >-
          sum by (job, namespace, kafka_cluster, group)
          (max by (job, namespace, kafka_cluster, group, partition) (last_over_time(odradek_queue_jobs_dead[2m]))) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Queue {{ $labels.group }} has {{ $value }} dead jobs'
          runbook: docs/operations/alerts.md#kafkaqueuedeadjobs
      - alert: KafkaShareLocksExpiring
        expr: sum by (job, namespace, kafka_cluster, group, topic) (rate(kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.group }} lets {{ $value | humanize }} locks per second expire on {{ $labels.topic }}'
          runbook: docs/operations/alerts.md#kafkasharelocksexpiring
      - alert: KafkaDeadLettersHeld
        expr: sum by (job, namespace, kafka_cluster, group) (odradek_share_dead_letters_held{group!=""}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} records of {{ $labels.group }} cannot be written to its dead-letter topic'
          runbook: docs/operations/alerts.md#kafkadeadlettersheld
      - alert: KafkaShareRecordsExpiring
        expr: max by (job, namespace, kafka_cluster, group, topic) (odradek_share_records_expiring) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Unfinished records of {{ $labels.group }} have used half of the retention of {{ $labels.topic }}'
          runbook: docs/operations/alerts.md#kafkasharerecordsexpiring
      - alert: KafkaShareRecordsLost
        # The series starts with the first loss, which increase() does not see.
        expr: >-
          sum by (job, namespace, kafka_cluster, group, topic)
          ((odradek_share_records_lost_total unless last_over_time(odradek_share_records_lost_total[1d] offset 1h))
          or increase(odradek_share_records_lost_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: 'Records of {{ $labels.topic }} were deleted before {{ $labels.group }} finished them'
          runbook: docs/operations/alerts.md#kafkasharerecordslost
      - alert: KafkaStreamsGroupNotReady
        expr: sum by (job, namespace, kafka_cluster) (kafka_server_group_coordinator_metrics_streams_group_count{state="NotReady"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} streams groups wait for their topics and process nothing'
          runbook: docs/operations/alerts.md#kafkastreamsgroupnotready

  - name: kafka-nodes
    rules:
      - alert: KafkaBrokerIsolated
        expr: odradek_broker_isolated == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is cut off from the cluster and refuses clients'
          runbook: docs/operations/alerts.md#kafkabrokerisolated
      - alert: KafkaMetadataConflict
        expr: odradek_broker_metadata_conflict == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} serves no partitions, because the metadata went back in time'
          runbook: docs/operations/alerts.md#kafkametadataconflict
      - alert: KafkaBrokerLinkBroken
        expr: odradek_unreachable_brokers > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot reach {{ $value }} other brokers'
          runbook: docs/operations/alerts.md#kafkabrokerlinkbroken
      - alert: KafkaBrokerDegraded
        # The range bridges a change of controller. Broken links and stalls have their own alerts.
        expr: >-
          max by (job, namespace, kafka_cluster, broker, cause, subject)
          (max_over_time(odradek_controller_degraded_broker_latency_seconds{cause!~"broken-link|stalls"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            Broker {{ $labels.broker }} is degraded:
            {{ if eq $labels.cause "slow-disk" }}a write to {{ $labels.subject }}
            {{- else if eq $labels.cause "slow-link" }}a round trip to brokers {{ $labels.subject }}
            {{- else }}waiting for a CPU{{ end }} takes {{ $value | humanizeDuration }}
          runbook: docs/operations/alerts.md#kafkabrokerdegraded
      - alert: KafkaBrokerExcluded
        expr: sum by (job, namespace, kafka_cluster) (increase(odradek_controller_broker_exclusions_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'A broker has stalled repeatedly and was excluded from ISRs and leadership'
          runbook: docs/operations/alerts.md#kafkabrokerexcluded
      - alert: KafkaLongMaintenance
        expr: max by (job, namespace, kafka_cluster) (odradek_controller_brokers_in_maintenance) > 0
        for: 12h
        labels: { severity: info }
        annotations:
          summary: '{{ $value }} brokers are still in maintenance'
          runbook: docs/operations/alerts.md#kafkalongmaintenance
      - alert: KafkaCertificateExpiring
        expr: odradek_tls_certificate_expiring == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.subject }} for {{ $labels.owner }} on {{ $labels.instance }} needs renewal'
          runbook: docs/operations/alerts.md#kafkacertificateexpiring
      - alert: KafkaCertificateExpired
        expr: odradek_tls_certificate_expiry_timestamp_seconds{store="key"} < time()
        labels: { severity: critical }
        annotations:
          summary: 'The certificate of {{ $labels.subject }} for {{ $labels.owner }} on {{ $labels.instance }} has expired'
          runbook: docs/operations/alerts.md#kafkacertificateexpired
      - alert: KafkaCertificateRefused
        expr: odradek_tls_reload_refused == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} refuses the changed TLS stores of {{ $labels.owner }}; do not restart it'
          runbook: docs/operations/alerts.md#kafkacertificaterefused

  - name: kafka-backups
    rules:
      - alert: KafkaBackupOverdue
        # Every broker reports the age. The minimum ignores a broker with outdated metadata.
        expr: >-
          min by (job, namespace, kafka_cluster, backup_location, selection) (odradek_backup_age_seconds)
          > max by (job, namespace, kafka_cluster, backup_location, selection) (odradek_backup_max_age_seconds)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The last good backup in {{ $labels.backup_location }} is {{ $value | humanizeDuration }} old'
          runbook: docs/operations/alerts.md#kafkabackupoverdue

  - name: kafka-mirroring
    rules:
      - alert: KafkaMirrorLag
        expr: max by (job, namespace, kafka_cluster, link) (odradek_mirror_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Link {{ $labels.link }} is {{ $value | humanizeDuration }} behind its source'
          runbook: docs/operations/alerts.md#kafkamirrorlag
      - alert: KafkaMirrorProblem
        # Omits the lasting differences between the sites, which do not stop the link.
        expr: >-
          sum by (job, namespace, kafka_cluster, link, problem)
          (odradek_mirror_problems{problem!~"group-not-selected|(topic|acl|setting|offsets)-skipped"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Link {{ $labels.link }} reports {{ $labels.problem }}'
          runbook: docs/operations/alerts.md#kafkamirrorproblem
      - alert: KafkaMirrorMissedRecords
        expr: sum by (job, namespace, kafka_cluster, link) (increase(odradek_mirror_missed_offsets_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: 'The source of link {{ $labels.link }} deleted records before they were copied'
          runbook: docs/operations/alerts.md#kafkamirrormissedrecords
      - alert: KafkaMirrorOffsetsStale
        # A link has a lag only while it has mirror topics.
        expr: >-
          max by (job, namespace, kafka_cluster, link) (odradek_mirror_group_offsets_age_seconds) > 60
          and max by (job, namespace, kafka_cluster, link) (odradek_mirror_lag_seconds) <= 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Link {{ $labels.link }} copies records, but no group offsets'
          runbook: docs/operations/alerts.md#kafkamirroroffsetsstale
      - alert: KafkaMirrorSwitchStuck
        expr: sum by (job, namespace, kafka_cluster, link, state) (odradek_mirror_partitions{state=~"promoting|truncating"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Link {{ $labels.link }} has {{ $value }} partitions that are still {{ $labels.state }}'
          runbook: docs/operations/alerts.md#kafkamirrorswitchstuck
      - alert: KafkaMirrorFenced
        expr: sum by (job, namespace, kafka_cluster) (odradek_mirror_fenced_partitions) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} partitions refuse writes and follow no other site'
          runbook: docs/operations/alerts.md#kafkamirrorfenced

  - name: kafka-tiered-storage
    rules:
      - alert: KafkaRemoteUploadLag
        expr: max by (job, namespace, kafka_cluster, instance) (odradek_remote_upload_lag_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The uploads of {{ $labels.instance }} are {{ $value | humanizeDuration }} behind'
          runbook: docs/operations/alerts.md#kafkaremoteuploadlag
      - alert: KafkaRemoteStorageFailing
        expr: sum by (job, namespace, kafka_cluster, instance) (odradek_remote_partitions_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Tiered storage fails for {{ $value }} partitions on {{ $labels.instance }}'
          runbook: docs/operations/alerts.md#kafkaremotestoragefailing

  - name: kafka-kubernetes
    rules:
      # Needs kube-state-metrics. A working guard is also unready while a node's pod is unready or an update advances.
      - alert: KafkaGuardUnavailable
        expr: >-
          max by (namespace, statefulset) (label_replace(
          kube_deployment_status_replicas_available{deployment=~".+-guard"}, "statefulset", "$1", "deployment", "(.+)-guard")) == 0
          and on (namespace, statefulset) label_replace(odradek:up, "statefulset", "$1", "pod", "(.+)-[0-9]+")
          unless on (namespace, statefulset) (kube_statefulset_status_replicas_ready < kube_statefulset_replicas
          or changes(kube_statefulset_status_replicas_updated[5m]) > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The guard of {{ $labels.statefulset }} is down or blocked, so no pod is updated'
          runbook: docs/operations/alerts.md#kafkaguardunavailable
