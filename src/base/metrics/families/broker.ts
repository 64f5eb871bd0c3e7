import { counter, gauge } from '../family.ts'

export const brokerFamilies = {
  state: gauge(
    'kafka_server_kafkaserver_brokerstate',
    '1 starting, 2 recovery, 3 running, 6 pending controlled shutdown, 7 shutting down.',
  ),
  isFenced: gauge('odradek_broker_fenced', '1 while the broker knows that it is fenced.'),
  isIsolated: gauge('odradek_broker_isolated', '1 while the broker is cut off from the cluster and sends its clients to other brokers.'),
  metadataConflict: gauge(
    'odradek_broker_metadata_conflict',
    '1 while the broker is blocked, because the metadata lacks changes that a broker has acted on.',
  ),
  lateTransactions: gauge(
    'kafka_server_replicamanager_partitionswithlatetransactionscount',
    'Leader partitions with a transaction that has outlived `transaction.max.timeout.ms` by 5 minutes.',
  ),
  unreachableBrokers: gauge('odradek_unreachable_brokers', 'Unfenced brokers whose inter-broker listener this broker cannot reach.'),
  signingKeysMissing: gauge(
    'odradek_oauth_signing_keys_missing',
    "1 while a listener with OAUTHBEARER refuses every token, because it could not fetch the identity provider's signing keys.",
    ['listener'],
  ),
  backupAge: gauge(
    'odradek_backup_age_seconds',
    'Time since the last good backup at a location. `selection` is empty for the whole cluster.',
    ['backup_location', 'selection'],
  ),
  backupMaxAge: gauge('odradek_backup_max_age_seconds', 'The age above which that backup is overdue, from `backup create --max-age`.', [
    'backup_location',
    'selection',
  ]),
  hangs: counter('odradek_broker_hangs_total', "Hangs of the event loop during which the watchdog ended the broker's connections."),
  librdkafkaReconnects: counter(
    'odradek_librdkafka_reconnects_total',
    'Connections that were closed to send a transactional librdkafka producer to its group coordinator.',
  ),
  kafkajsRefusals: counter('odradek_kafkajs_produce_refusals_total', 'Always 0. Kept for existing dashboards.'),
  kafkajsForwardedBytes: counter(
    'odradek_kafkajs_forwarded_bytes_total',
    "Bytes of records that the broker forwarded from kafkajs producers to the partitions' leaders.",
  ),
  kafkajsRejoins: counter('odradek_kafkajs_rejoins_total', 'Fetches that were failed to send a kafkajs consumer to its new coordinator.'),
  platformaticRedirects: counter('odradek_platformatic_redirects_total', 'Fetches that sent @platformatic/kafka to look for new leaders.'),
  containedErrors: counter('odradek_contained_errors_total', 'Bugs that failed a request, a task or a coordinator of the broker.', [
    'scope',
  ]),
}

export const transactionFamilies = {
  completed: counter('odradek_transactions_completed_total', 'Transactions that this coordinator committed or aborted.', ['result']),
  timedOut: counter('odradek_transactions_timed_out_total', 'Transactions that exceeded their transaction.timeout.ms.'),
  recoveredIds: counter(
    'odradek_transactional_ids_recovered_total',
    'Transactional ids whose producers were fenced because `__transaction_state` may have lost records.',
  ),
  forgotten: counter(
    'odradek_transactions_forgotten_total',
    'Open transactions of leader partitions that were aborted because no coordinator could end them.',
  ),
  awaitingMarkers: gauge('odradek_transactions_awaiting_markers', 'Ended transactions whose markers are not all written.'),
}

export const clientStateFamilies = {
  usage: gauge('odradek_client_state_usage_ratio', 'Used fraction of the limit on producers, groups, transactions or fetchSessions.', [
    'state',
  ]),
  refusals: counter('odradek_client_state_refusals_total', 'Requests refused at the limit on producers, groups, transactions or workers.', [
    'state',
  ]),
  evictions: counter('odradek_producer_state_evictions_total', 'Producer entries that were removed before they expired.'),
}
