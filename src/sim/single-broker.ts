/** Lets a simulated cluster of one broker run groups, transactions and queues, with one partition in each internal topic. */
export const singleBrokerProperties: Readonly<Record<string, string>> = {
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'num.partitions': '1',
  'default.replication.factor': '1',
  'min.insync.replicas': '1',
}
