import { counter, gauge, type MetricFamily } from '../family.ts'

const byTopic = (name: string, help: string): MetricFamily => counter(`kafka_server_brokertopicmetrics_${name}_total`, help, ['topic'])

/** Each has a series per topic, and one without `topic` for the whole broker. */
export const trafficFamilies = {
  recordsIn: byTopic('messagesin', 'Records appended as the leader.'),
  recordsOut: counter('odradek_topic_records_out_total', 'Offsets sent to consumers: records, markers and gaps left by compaction.', [
    'topic',
  ]),
  bytesIn: byTopic('bytesin', 'Bytes appended as the leader.'),
  bytesOut: byTopic('bytesout', 'Bytes of records sent to consumers.'),
  bytesRejected: byTopic('bytesrejected', 'Bytes of batches that exceeded max.message.bytes.'),
  replicationBytesIn: byTopic('replicationbytesin', 'Bytes appended as a follower.'),
  replicationBytesOut: byTopic('replicationbytesout', 'Bytes of records sent to followers.'),
  reassignmentBytesIn: byTopic('reassignmentbytesin', 'Bytes appended to replicas that a reassignment is adding.'),
  reassignmentBytesOut: byTopic('reassignmentbytesout', 'Bytes sent to replicas that a reassignment is adding.'),
  produceRequests: byTopic('totalproducerequests', 'Produce requests, counted once per partition.'),
  fetchRequests: byTopic('totalfetchrequests', 'Fetch requests, counted once per partition that was read for the response.'),
  failedProduceRequests: byTopic(
    'failedproducerequests',
    'Failed appends. As in Kafka, errors of leadership, authorization, size, checksum and storage do not count.',
  ),
  failedFetchRequests: byTopic(
    'failedfetchrequests',
    'Failed reads. As in Kafka, errors of leadership, authorization, offset range and storage do not count.',
  ),
  fifteenMinuteRate: gauge(
    'kafka_server_BrokerTopicMetrics_FifteenMinuteRate',
    'The moving average of BytesInPerSec and BytesOutPerSec, under the name that kafbat UI reads.',
    ['name', 'topic'],
  ),
}
