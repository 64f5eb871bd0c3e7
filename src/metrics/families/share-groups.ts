import { counter, gauge } from '../family.ts'

const sharePartition = ['group', 'topic', 'partition']

/** The leaders of share-partitions export these. */
export const shareFamilies = {
  acknowledgements: counter(
    'kafka_server_sharegroupmetrics_recordacknowledgements_total',
    'Records that share consumers acknowledged, by type: Accept, Release, Reject or Renew.',
    ['ackType'],
  ),
  lockTimeouts: counter(
    'kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total',
    'Records whose acquisition lock expired before an acknowledgement.',
    sharePartition,
  ),
  inFlightRecords: gauge(
    'kafka_server_sharepartitionmetrics_inflightmessagecount',
    'Offsets between the start and the end of the share-partition. Delivery of new records pauses at share.partition.max.record.locks.',
    sharePartition,
  ),
  sessions: gauge('kafka_server_sharesessioncache_sharesessionscount', 'Share sessions. The limit is group.share.max.share.sessions.'),
  sessionPartitions: gauge('kafka_server_sharesessioncache_sharepartitionscount', 'Partitions in all share sessions.'),
  sessionEvictions: counter(
    'kafka_server_sharesessioncache_sharesessionevictions_total',
    'Share sessions that ended because their connection closed.',
  ),
}

export const deadLetterFamilies = {
  records: counter('kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total', 'Records written to the dead-letter topic.', [
    'group',
  ]),
  produceRequests: counter(
    'kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total',
    'Attempts to append a batch to the dead-letter topic.',
    ['group'],
  ),
  failedProduceRequests: counter(
    'kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total',
    'Failed attempts to append a batch to the dead-letter topic. They are retried.',
    ['group'],
  ),
  held: gauge(
    'odradek_share_dead_letters_held',
    'Records that cannot be written to the dead-letter topic, and are not archived. The series without a group is the total.',
    ['group'],
  ),
}
