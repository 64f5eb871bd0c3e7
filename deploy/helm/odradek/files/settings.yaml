# Generated from src/config by `npm run reference`.
broker:
  add.partitions.to.txn.retry.backoff.max.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  add.partitions.to.txn.retry.backoff.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  advertised.listeners: {}
  alter.config.policy.class.name: {}
  alter.log.dirs.replication.quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  alter.log.dirs.replication.quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  authorizer.class.name: {}
  auto.create.topics.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  auto.leader.rebalance.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  background.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  broker.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  broker.id: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  broker.rack: {}
  broker.session.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  client.quota.callback.class: {}
  compression.gzip.level: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  compression.lz4.level: {"pattern":"[+-]?\\d+","min":1,"max":17,"expected":"an integer of at least 1 and at most 17"}
  compression.type: {"pattern":"(uncompressed|zstd|lz4|snappy|gzip|producer)","expected":"one of uncompressed, zstd, lz4, snappy, gzip, producer"}
  compression.zstd.level: {"pattern":"[+-]?\\d+","min":-131072,"max":22,"expected":"an integer of at least -131072 and at most 22"}
  config.providers: {}
  connection.failed.authentication.delay.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  connections.max.idle.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  connections.max.reauth.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  controlled.shutdown.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  controller.listener.names: {}
  controller.performance.always.log.threshold.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  controller.performance.sample.period.ms: {"pattern":"[+-]?\\d+","min":100,"isLong":true,"expected":"an integer of at least 100"}
  controller.quorum.append.linger.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.auto.join.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  controller.quorum.bootstrap.servers: {}
  controller.quorum.election.backoff.max.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.election.timeout.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.fetch.max.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  controller.quorum.fetch.snapshot.max.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  controller.quorum.fetch.timeout.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.request.timeout.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.retry.backoff.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  controller.quorum.voters: {}
  controller.quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  controller.quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  controller.socket.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  cordoned.log.dirs: {}
  create.topic.policy.class.name: {}
  default.replication.factor: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  delegation.token.expiry.check.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  delegation.token.expiry.time.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  delegation.token.max.lifetime.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  delegation.token.secret.key: {}
  delete.records.purgatory.purge.interval.requests: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  delete.topic.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  early.start.listeners: {}
  errors.deadletterqueue.auto.create.topics.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  errors.deadletterqueue.topic.name.prefix: {}
  fetch.max.bytes: {"pattern":"[+-]?\\d+","min":1024,"max":2147483647,"expected":"an integer of at least 1024 and at most 2147483647"}
  fetch.purgatory.purge.interval.requests: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  follower.fetch.last.tiered.offset.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  group.consumer.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.consumer.assignor.offload.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  group.consumer.assignors: {}
  group.consumer.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.max.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.consumer.max.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.max.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.max.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.migration.policy: {"pattern":"(?i)(DISABLED|DOWNGRADE|UPGRADE|BIDIRECTIONAL)","expected":"one of DISABLED, DOWNGRADE, UPGRADE, BIDIRECTIONAL"}
  group.consumer.min.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.consumer.min.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.min.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.consumer.regex.refresh.interval.ms: {"pattern":"[+-]?\\d+","min":10000,"max":2147483647,"expected":"an integer of at least 10000 and at most 2147483647"}
  group.consumer.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.coordinator.append.linger.ms: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  group.coordinator.background.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.coordinator.cached.buffer.max.bytes: {"pattern":"[+-]?\\d+","min":524288,"max":2147483647,"expected":"an integer of at least 524288 and at most 2147483647"}
  group.coordinator.rebalance.protocols: {"pattern":"((consumer|classic|share|streams)(\\s*,\\s*(consumer|classic|share|streams))*)","expected":"a list of consumer, classic, share, streams"}
  group.coordinator.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.initial.rebalance.delay.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  group.max.session.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  group.max.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.min.session.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  group.share.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.share.assignor.offload.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  group.share.assignors: {}
  group.share.delivery.count.limit: {"pattern":"[+-]?\\d+","min":2,"max":10,"expected":"an integer of at least 2 and at most 10"}
  group.share.dlq.manager.class.name: {}
  group.share.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.initialize.retry.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.max.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.share.max.delivery.count.limit: {"pattern":"[+-]?\\d+","min":5,"max":25,"expected":"an integer of at least 5 and at most 25"}
  group.share.max.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.max.partition.max.record.locks: {"pattern":"[+-]?\\d+","min":2000,"max":10000,"expected":"an integer of at least 2000 and at most 10000"}
  group.share.max.record.lock.duration.ms: {"pattern":"[+-]?\\d+","min":30000,"max":3600000,"expected":"an integer of at least 30000 and at most 3600000"}
  group.share.max.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.max.share.sessions: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.max.size: {"pattern":"[+-]?\\d+","min":1,"max":1000,"expected":"an integer of at least 1 and at most 1000"}
  group.share.min.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.share.min.delivery.count.limit: {"pattern":"[+-]?\\d+","min":2,"max":5,"expected":"an integer of at least 2 and at most 5"}
  group.share.min.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.min.partition.max.record.locks: {"pattern":"[+-]?\\d+","min":100,"max":2000,"expected":"an integer of at least 100 and at most 2000"}
  group.share.min.record.lock.duration.ms: {"pattern":"[+-]?\\d+","min":1000,"max":30000,"expected":"an integer of at least 1000 and at most 30000"}
  group.share.min.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.share.partition.max.record.locks: {"pattern":"[+-]?\\d+","min":100,"max":10000,"expected":"an integer of at least 100 and at most 10000"}
  group.share.persister.class.name: {}
  group.share.record.lock.duration.ms: {"pattern":"[+-]?\\d+","min":1000,"max":3600000,"expected":"an integer of at least 1000 and at most 3600000"}
  group.share.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.acceptable.recovery.lag: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  group.streams.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.assignor.offload.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  group.streams.assignors: {}
  group.streams.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.initial.rebalance.delay.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.max.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.max.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.max.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.max.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.max.standby.replicas: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.max.warmup.replicas: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.min.assignment.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.min.heartbeat.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.min.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.min.task.offset.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.num.standby.replicas: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.num.warmup.replicas: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  group.streams.rack.aware.assignment.tags: {}
  group.streams.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.task.offset.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  group.streams.topology.description.plugin.class: {}
  initial.broker.registration.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  inter.broker.listener.name: {}
  internal.metadata.delete.delay.millis: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  internal.metadata.log.segment.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  internal.metadata.max.batch.size.in.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  kafka.metrics.polling.interval.secs: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  kafka.metrics.reporters: {}
  leader.imbalance.check.interval.seconds: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  listener.security.protocol.map: {}
  listeners: {}
  log.cleaner.backoff.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.cleaner.dedupe.buffer.size: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.cleaner.delete.retention.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.cleaner.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  log.cleaner.io.buffer.load.factor: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  log.cleaner.io.buffer.size: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.cleaner.io.max.bytes.per.second: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  log.cleaner.max.compaction.lag.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  log.cleaner.min.cleanable.ratio: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","min":0,"max":1,"expected":"a number of at least 0 and at most 1"}
  log.cleaner.min.compaction.lag.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.cleaner.threads: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.cleanup.policy: {"pattern":"((compact|delete)(\\s*,\\s*(compact|delete))*)?","expected":"a list of compact, delete"}
  log.dir: {}
  log.dir.failure.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  log.dirs: {}
  log.flush.interval.messages: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  log.flush.interval.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.flush.offset.checkpoint.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.flush.scheduler.interval.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.flush.start.offset.checkpoint.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.index.interval.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.index.size.max.bytes: {"pattern":"[+-]?\\d+","min":4,"max":2147483647,"expected":"an integer of at least 4 and at most 2147483647"}
  log.initial.task.delay.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.local.retention.bytes: {"pattern":"[+-]?\\d+","min":-2,"isLong":true,"expected":"an integer of at least -2"}
  log.local.retention.ms: {"pattern":"[+-]?\\d+","min":-2,"isLong":true,"expected":"an integer of at least -2"}
  log.message.timestamp.after.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.message.timestamp.before.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  log.message.timestamp.type: {"pattern":"(CreateTime|LogAppendTime)","expected":"one of CreateTime, LogAppendTime"}
  log.preallocate: {"pattern":"(?i)true|false","expected":"true or false"}
  log.remote.copy.lag.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  log.remote.copy.lag.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  log.retention.bytes: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.retention.check.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  log.retention.hours: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  log.retention.minutes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  log.retention.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.roll.hours: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  log.roll.jitter.hours: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  log.roll.jitter.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.roll.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  log.segment.bytes: {"pattern":"[+-]?\\d+","min":1048576,"max":2147483647,"expected":"an integer of at least 1048576 and at most 2147483647"}
  log.segment.delete.delay.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  max.connection.creation.rate: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  max.connections: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  max.connections.per.ip: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  max.connections.per.ip.overrides: {}
  max.decompressed.message.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483639,"expected":"an integer of at least 1 and at most 2147483639"}
  max.incremental.fetch.session.cache.slots: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  max.request.partition.size.limit: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  message.max.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  metadata.log.dir: {}
  metadata.log.max.record.bytes.between.snapshots: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  metadata.log.max.snapshot.interval.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  metadata.log.segment.bytes: {"pattern":"[+-]?\\d+","min":8388608,"max":2147483647,"expected":"an integer of at least 8388608 and at most 2147483647"}
  metadata.log.segment.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  metadata.max.idle.interval.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  metadata.max.retention.bytes: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  metadata.max.retention.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  metric.reporters: {}
  metrics.num.samples: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  metrics.recording.level: {}
  metrics.sample.window.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  min.insync.replicas: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  node.id: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  num.io.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  num.network.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  num.partitions: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  num.recovery.threads.per.data.dir: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  num.replica.alter.log.dirs.threads: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  num.replica.fetchers: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.adaptive.timeout.max.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  odradek.background.time.percent: {"pattern":"[+-]?\\d+","min":5,"max":90,"expected":"an integer of at least 5 and at most 90"}
  odradek.broker.demotion.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.broker.hang.timeout.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.broker.stall.exclusion.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.cluster.name: {}
  odradek.console.allow.plaintext.login: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.console.allow.remote.anonymous: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.console.allowed.hosts: {}
  odradek.console.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.console.listener.name: {}
  odradek.console.oidc.admin.group: {}
  odradek.console.oidc.client.id: {}
  odradek.console.oidc.client.secret: {}
  odradek.console.oidc.logout.url: {}
  odradek.console.oidc.parameters: {}
  odradek.console.oidc.scope: {}
  odradek.console.oidc.session.ms: {"pattern":"[+-]?\\d+","min":10000,"isLong":true,"expected":"an integer of at least 10000"}
  odradek.console.oidc.token: {"pattern":"(access|id)","expected":"one of access, id"}
  odradek.console.path.prefix: {}
  odradek.console.read.only: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.console.session.idle.ms: {"pattern":"[+-]?\\d+","min":10000,"isLong":true,"expected":"an integer of at least 10000"}
  odradek.console.session.max.ms: {"pattern":"[+-]?\\d+","min":10000,"isLong":true,"expected":"an integer of at least 10000"}
  odradek.controller.reachability.check.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.coordinator.standby.min.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.deleted.topic.retention.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.expected.brokers: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.fetch.idle.max.wait.ms: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  odradek.fetch.session.max.partitions: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.fetch.verification.window.ms: {"pattern":"[+-]?\\d+","min":0,"max":600000,"isLong":true,"expected":"an integer of at least 0 and at most 600000"}
  odradek.group.disconnect.timeout.ms: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  odradek.group.state.max.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.host.id: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  odradek.http.listener: {}
  odradek.http.public.hosts: {}
  odradek.http.ssl.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.internal.topic.protection.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.isolation.detection.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.kafkajs.rejoin.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.librdkafka.reconnect.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.link.check.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.log.dir.low.space.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.log.dir.slow.sync.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.log.dir.space.check.interval.ms: {"pattern":"[+-]?\\d+","min":10,"max":60000,"isLong":true,"expected":"an integer of at least 10 and at most 60000"}
  odradek.log.dir.stall.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.log.journal.bytes: {"pattern":"[+-]?\\d+","min":-1,"max":1073741824,"isLong":true,"expected":"an integer of at least -1 and at most 1073741824"}
  odradek.log.scrub.bytes.per.second: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.log.scrub.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  odradek.memory.limit.bytes: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.metadata.ballast.bytes: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.metadata.loss.check.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.metrics.password.sha256: {}
  odradek.mirror.credentials.dir: {}
  odradek.platformatic.failover.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.producer.state.max.entries: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.producer.state.min.idle.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.queue.timers.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.remote.cache.bytes: {"pattern":"[+-]?\\d+","min":1048576,"isLong":true,"expected":"an integer of at least 1048576"}
  odradek.remote.recovery.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.remote.scrub.bytes.per.second: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.remote.scrub.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  odradek.remote.storage.s3.access.key.id: {}
  odradek.remote.storage.s3.ca.location: {}
  odradek.remote.storage.s3.credentials: {"pattern":"(keys|environment|profile|web-identity|container|instance)","expected":"one of keys, environment, profile, web-identity, container, instance"}
  odradek.remote.storage.s3.endpoint: {}
  odradek.remote.storage.s3.path.style.access: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.remote.storage.s3.proxy: {}
  odradek.remote.storage.s3.region: {}
  odradek.remote.storage.s3.secret.access.key: {}
  odradek.remote.storage.s3.sse: {"pattern":"(AES256|aws:kms|aws:kms:dsse)","expected":"one of AES256, aws:kms, aws:kms:dsse"}
  odradek.remote.storage.s3.sse.bucket.key.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.remote.storage.s3.sse.kms.key.id: {}
  odradek.remote.storage.s3.storage.class: {}
  odradek.remote.storage.stall.timeout.ms: {"pattern":"[+-]?\\d+","min":100,"max":600000,"expected":"an integer of at least 100 and at most 600000"}
  odradek.remote.storage.url: {}
  odradek.remote.upload.max.delay.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.replica.balance.delay.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.replica.balance.disk.percent: {"pattern":"[+-]?\\d+","min":20,"max":100,"expected":"an integer of at least 20 and at most 100"}
  odradek.replica.growth.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.replica.repair.bytes.per.second: {"pattern":"[+-]?\\d+","min":10000,"isLong":true,"expected":"an integer of at least 10000"}
  odradek.replica.repair.delay.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.replica.repair.max.missing.percent: {"pattern":"[+-]?\\d+","min":0,"max":100,"expected":"an integer of at least 0 and at most 100"}
  odradek.sasl.oauthbearer.discovery.url: {}
  odradek.sasl.oauthbearer.groups.claim: {}
  odradek.sasl.oauthbearer.principal.prefix: {}
  odradek.sasl.oauthbearer.proxy: {}
  odradek.schema.registry.basic.auth.user.info: {}
  odradek.schema.registry.bearer.auth.client.id: {}
  odradek.schema.registry.bearer.auth.client.secret: {}
  odradek.schema.registry.bearer.auth.identity.pool.id: {}
  odradek.schema.registry.bearer.auth.issuer.endpoint.url: {}
  odradek.schema.registry.bearer.auth.logical.cluster: {}
  odradek.schema.registry.bearer.auth.scope: {}
  odradek.schema.registry.bearer.auth.token: {}
  odradek.schema.registry.listener: {}
  odradek.schema.registry.security.listener.name: {}
  odradek.schema.registry.ssl.key.password: {}
  odradek.schema.registry.ssl.keystore.location: {}
  odradek.schema.registry.ssl.keystore.password: {}
  odradek.schema.registry.ssl.keystore.type: {}
  odradek.schema.registry.ssl.truststore.location: {}
  odradek.schema.registry.ssl.truststore.password: {}
  odradek.schema.registry.ssl.truststore.type: {}
  odradek.schema.registry.url: {}
  odradek.server.brokers: {"pattern":"[+-]?\\d+","min":1,"max":64,"expected":"an integer of at least 1 and at most 64"}
  odradek.server.id.step: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.server.port.step: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.transaction.abort.forgotten.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.transaction.state.max.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.unclean.recovery.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.unclean.recovery.wait.ms: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  odradek.zookeeper.digest.password: {}
  odradek.zookeeper.digest.username: {}
  offset.metadata.max.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  offsets.commit.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  offsets.load.buffer.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  offsets.retention.check.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  offsets.retention.minutes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  offsets.topic.compression.codec: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  offsets.topic.num.partitions: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  offsets.topic.replication.factor: {"pattern":"[+-]?\\d+","min":1,"max":32767,"expected":"an integer of at least 1 and at most 32767"}
  offsets.topic.segment.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  principal.builder.class: {}
  process.roles: {"pattern":"((broker|controller)(\\s*,\\s*(broker|controller))*)","expected":"a list of broker, controller"}
  producer.id.expiration.check.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  producer.id.expiration.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  producer.purgatory.purge.interval.requests: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  queued.max.request.bytes: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  queued.max.requests: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.fetch.max.wait.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.list.offsets.request.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.index.file.cache.total.size.bytes: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.index.file.cache.ttl.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  remote.log.manager.copier.thread.pool.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.copy.max.bytes.per.second: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.manager.copy.quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.copy.quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.expiration.thread.pool.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.fetch.max.bytes.per.second: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.manager.fetch.quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.fetch.quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.follower.thread.pool.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.manager.task.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.manager.task.retry.backoff.max.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.manager.task.retry.backoff.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  remote.log.manager.task.retry.jitter: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","min":0,"max":0.5,"expected":"a number of at least 0 and at most 0.5"}
  remote.log.manager.thread.pool.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.metadata.custom.metadata.max.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  remote.log.metadata.manager.class.name: {}
  remote.log.metadata.manager.class.path: {}
  remote.log.metadata.manager.impl.prefix: {}
  remote.log.metadata.manager.listener.name: {}
  remote.log.reader.max.pending.tasks: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.reader.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  remote.log.storage.manager.class.name: {}
  remote.log.storage.manager.class.path: {}
  remote.log.storage.manager.impl.prefix: {}
  remote.log.storage.system.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  replica.fetch.backoff.ms: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  replica.fetch.max.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  replica.fetch.min.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  replica.fetch.response.max.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  replica.fetch.wait.max.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  replica.high.watermark.checkpoint.interval.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  replica.lag.time.max.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  replica.selector.class: {}
  replica.socket.receive.buffer.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  replica.socket.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  replication.quota.window.num: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  replication.quota.window.size.seconds: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  request.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  sasl.client.callback.handler.class: {}
  sasl.enabled.mechanisms: {}
  sasl.jaas.config: {}
  sasl.kerberos.kinit.cmd: {}
  sasl.kerberos.min.time.before.relogin: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.kerberos.principal.to.local.rules: {}
  sasl.kerberos.service.name: {}
  sasl.kerberos.ticket.renew.jitter: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  sasl.kerberos.ticket.renew.window.factor: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  sasl.login.callback.handler.class: {}
  sasl.login.class: {}
  sasl.login.connect.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  sasl.login.read.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  sasl.login.refresh.buffer.seconds: {"pattern":"[+-]?\\d+","min":-32768,"max":32767,"expected":"an integer of at least -32768 and at most 32767"}
  sasl.login.refresh.min.period.seconds: {"pattern":"[+-]?\\d+","min":-32768,"max":32767,"expected":"an integer of at least -32768 and at most 32767"}
  sasl.login.refresh.window.factor: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  sasl.login.refresh.window.jitter: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","expected":"a number"}
  sasl.login.retry.backoff.max.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.login.retry.backoff.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.mechanism.controller.protocol: {}
  sasl.mechanism.inter.broker.protocol: {}
  sasl.oauthbearer.allow.unverified.audience: {"pattern":"(?i)true|false","expected":"true or false"}
  sasl.oauthbearer.allow.unverified.issuer: {"pattern":"(?i)true|false","expected":"true or false"}
  sasl.oauthbearer.assertion.algorithm: {"pattern":"(?i)(ES256|RS256)","expected":"one of ES256, RS256"}
  sasl.oauthbearer.assertion.claim.aud: {}
  sasl.oauthbearer.assertion.claim.exp.seconds: {"pattern":"[+-]?\\d+","min":0,"max":86400,"expected":"an integer of at least 0 and at most 86400"}
  sasl.oauthbearer.assertion.claim.iss: {}
  sasl.oauthbearer.assertion.claim.jti.include: {"pattern":"(?i)true|false","expected":"true or false"}
  sasl.oauthbearer.assertion.claim.nbf.seconds: {"pattern":"[+-]?\\d+","min":0,"max":3600,"expected":"an integer of at least 0 and at most 3600"}
  sasl.oauthbearer.assertion.claim.sub: {}
  sasl.oauthbearer.assertion.file: {}
  sasl.oauthbearer.assertion.private.key.file: {}
  sasl.oauthbearer.assertion.private.key.passphrase: {}
  sasl.oauthbearer.assertion.template.file: {}
  sasl.oauthbearer.client.credentials.client.id: {}
  sasl.oauthbearer.client.credentials.client.secret: {}
  sasl.oauthbearer.clock.skew.seconds: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  sasl.oauthbearer.expected.audience: {}
  sasl.oauthbearer.expected.issuer: {}
  sasl.oauthbearer.jwks.endpoint.refresh.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.oauthbearer.jwks.endpoint.retry.backoff.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  sasl.oauthbearer.jwks.endpoint.url: {}
  sasl.oauthbearer.jwt.retriever.class: {}
  sasl.oauthbearer.jwt.validator.class: {}
  sasl.oauthbearer.scope: {}
  sasl.oauthbearer.scope.claim.name: {}
  sasl.oauthbearer.sub.claim.name: {}
  sasl.oauthbearer.token.endpoint.url: {}
  sasl.server.callback.handler.class: {}
  sasl.server.max.receive.size: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  security.inter.broker.protocol: {"pattern":"(PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL)","expected":"one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL"}
  security.providers: {}
  server.max.startup.time.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  share.coordinator.append.linger.ms: {"pattern":"[+-]?\\d+","min":-1,"max":2147483647,"expected":"an integer of at least -1 and at most 2147483647"}
  share.coordinator.cached.buffer.max.bytes: {"pattern":"[+-]?\\d+","min":524288,"max":2147483647,"expected":"an integer of at least 524288 and at most 2147483647"}
  share.coordinator.cold.partition.snapshot.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.load.buffer.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.snapshot.update.records.per.snapshot: {"pattern":"[+-]?\\d+","min":0,"max":500,"expected":"an integer of at least 0 and at most 500"}
  share.coordinator.state.topic.compression.codec: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  share.coordinator.state.topic.min.isr: {"pattern":"[+-]?\\d+","min":1,"max":32767,"expected":"an integer of at least 1 and at most 32767"}
  share.coordinator.state.topic.num.partitions: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.state.topic.prune.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.state.topic.replication.factor: {"pattern":"[+-]?\\d+","min":1,"max":32767,"expected":"an integer of at least 1 and at most 32767"}
  share.coordinator.state.topic.segment.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.threads: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.coordinator.write.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  share.fetch.purgatory.purge.interval.requests: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  socket.connection.setup.timeout.max.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  socket.connection.setup.timeout.ms: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  socket.listen.backlog.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  socket.receive.buffer.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  socket.request.max.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  socket.send.buffer.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  ssl.allow.dn.changes: {"pattern":"(?i)true|false","expected":"true or false"}
  ssl.allow.san.changes: {"pattern":"(?i)true|false","expected":"true or false"}
  ssl.cipher.suites: {}
  ssl.client.auth: {"pattern":"(required|requested|none)","expected":"one of required, requested, none"}
  ssl.enabled.protocols: {}
  ssl.endpoint.identification.algorithm: {}
  ssl.engine.factory.class: {}
  ssl.key.password: {}
  ssl.keymanager.algorithm: {}
  ssl.keystore.certificate.chain: {}
  ssl.keystore.key: {}
  ssl.keystore.location: {}
  ssl.keystore.password: {}
  ssl.keystore.type: {}
  ssl.principal.mapping.rules: {}
  ssl.protocol: {}
  ssl.provider: {}
  ssl.secure.random.implementation: {}
  ssl.trustmanager.algorithm: {}
  ssl.truststore.certificates: {}
  ssl.truststore.location: {}
  ssl.truststore.password: {}
  ssl.truststore.type: {}
  telemetry.max.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.abort.timed.out.transaction.cleanup.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.max.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.partition.verification.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  transaction.remove.expired.transaction.cleanup.interval.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.state.log.load.buffer.size: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.state.log.min.isr: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.state.log.num.partitions: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.state.log.replication.factor: {"pattern":"[+-]?\\d+","min":1,"max":32767,"expected":"an integer of at least 1 and at most 32767"}
  transaction.state.log.segment.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  transaction.two.phase.commit.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  transactional.id.expiration.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  unclean.leader.election.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  unclean.leader.election.interval.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  unstable.api.versions.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  unstable.feature.versions.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  zookeeper.clientCnxnSocket: {}
  zookeeper.connect: {}
  zookeeper.connection.timeout.ms: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  zookeeper.session.timeout.ms: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  zookeeper.set.acl: {"pattern":"(?i)true|false","expected":"true or false"}
  zookeeper.ssl.client.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  zookeeper.ssl.enabled.protocols: {}
  zookeeper.ssl.endpoint.identification.algorithm: {}
  zookeeper.ssl.keystore.location: {}
  zookeeper.ssl.keystore.password: {}
  zookeeper.ssl.keystore.type: {}
  zookeeper.ssl.protocol: {}
  zookeeper.ssl.truststore.location: {}
  zookeeper.ssl.truststore.password: {}
  zookeeper.ssl.truststore.type: {}
topic:
  cleanup.policy: {"pattern":"((compact|delete)(\\s*,\\s*(compact|delete))*)?","expected":"a list of compact, delete"}
  compression.gzip.level: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  compression.lz4.level: {"pattern":"[+-]?\\d+","min":1,"max":17,"expected":"an integer of at least 1 and at most 17"}
  compression.type: {"pattern":"(uncompressed|zstd|lz4|snappy|gzip|producer)","expected":"one of uncompressed, zstd, lz4, snappy, gzip, producer"}
  compression.zstd.level: {"pattern":"[+-]?\\d+","min":-131072,"max":22,"expected":"an integer of at least -131072 and at most 22"}
  delete.retention.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  errors.deadletterqueue.group.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  file.delete.delay.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  flush.messages: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  flush.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  follower.replication.throttled.replicas: {}
  index.interval.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  internal.segment.bytes: {"pattern":"[+-]?\\d+","min":-2147483648,"max":2147483647,"expected":"an integer of at least -2147483648 and at most 2147483647"}
  leader.replication.throttled.replicas: {}
  local.retention.bytes: {"pattern":"[+-]?\\d+","min":-2,"isLong":true,"expected":"an integer of at least -2"}
  local.retention.ms: {"pattern":"[+-]?\\d+","min":-2,"isLong":true,"expected":"an integer of at least -2"}
  max.compaction.lag.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  max.decompressed.message.bytes: {"pattern":"[+-]?\\d+","min":1,"max":2147483639,"expected":"an integer of at least 1 and at most 2147483639"}
  max.message.bytes: {"pattern":"[+-]?\\d+","min":0,"max":2147483647,"expected":"an integer of at least 0 and at most 2147483647"}
  message.timestamp.after.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  message.timestamp.before.max.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  message.timestamp.type: {"pattern":"(CreateTime|LogAppendTime)","expected":"one of CreateTime, LogAppendTime"}
  min.cleanable.dirty.ratio: {"pattern":"[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?","min":0,"max":1,"expected":"a number of at least 0 and at most 1"}
  min.compaction.lag.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  min.insync.replicas: {"pattern":"[+-]?\\d+","min":1,"max":2147483647,"expected":"an integer of at least 1 and at most 2147483647"}
  odradek.queue.timers.retention.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.remote.recovery.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  odradek.remote.upload.max.delay.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  odradek.share.delivery.delay.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  odradek.share.finished.retention.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  preallocate: {"pattern":"(?i)true|false","expected":"true or false"}
  remote.copy.lag.bytes: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  remote.copy.lag.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  remote.log.copy.disable: {"pattern":"(?i)true|false","expected":"true or false"}
  remote.log.delete.on.disable: {"pattern":"(?i)true|false","expected":"true or false"}
  remote.storage.enable: {"pattern":"(?i)true|false","expected":"true or false"}
  retention.bytes: {"pattern":"[+-]?\\d+","isLong":true,"expected":"an integer"}
  retention.ms: {"pattern":"[+-]?\\d+","min":-1,"isLong":true,"expected":"an integer of at least -1"}
  segment.bytes: {"pattern":"[+-]?\\d+","min":1048576,"max":2147483647,"expected":"an integer of at least 1048576 and at most 2147483647"}
  segment.index.bytes: {"pattern":"[+-]?\\d+","min":4,"max":2147483647,"expected":"an integer of at least 4 and at most 2147483647"}
  segment.jitter.ms: {"pattern":"[+-]?\\d+","min":0,"isLong":true,"expected":"an integer of at least 0"}
  segment.ms: {"pattern":"[+-]?\\d+","min":1,"isLong":true,"expected":"an integer of at least 1"}
  unclean.leader.election.enable: {"pattern":"(?i)true|false","expected":"true or false"}
foreign:
  auto.include.jmx.reporter: ""
  broker.id.generation.enable: ""
  control.plane.listener.name: ""
  controlled.shutdown.max.retries: ""
  controlled.shutdown.retry.backoff.ms: ""
  controller.message.queue.size: ""
  eligible.leader.replicas.enable: ""
  group.coordinator.new.enable: ""
  inter.broker.protocol.version: ""
  leader.imbalance.per.broker.percentage: ""
  log.message.downconversion.enable: ""
  log.message.format.version: ""
  offsets.commit.required.acks: ""
  password.encoder.cipher.algorithm: ""
  password.encoder.iterations: ""
  password.encoder.key.length: ""
  password.encoder.keyfactory.algorithm: ""
  password.encoder.old.secret: ""
  password.encoder.secret: ""
  reserved.broker.max.id: ""
  port: ""
  host.name: ""
  advertised.host.name: ""
  advertised.port: ""
  delegation.token.master.key: ""
  log.cleanup.interval.mins: ""
  log.message.timestamp.difference.max.ms: ""
  replica.lag.max.messages: ""
  super.users: ""
  allow.everyone.if.no.acl.found: ""
  cluster.id: ""
  follower.replication.throttled.rate: ""
  leader.replication.throttled.rate: ""
  odradek.maintenance.brokers: ""
  odradek.removed.brokers: ""
  odradek.replica.repair.state: ""
  replica.alter.log.dirs.io.max.bytes.per.second: ""
  cleanup.policy: "log.cleanup.policy"
  delete.retention.ms: "log.cleaner.delete.retention.ms"
  errors.deadletterqueue.group.enable: ""
  file.delete.delay.ms: "log.segment.delete.delay.ms"
  flush.messages: "log.flush.interval.messages"
  flush.ms: "log.flush.interval.ms"
  follower.replication.throttled.replicas: ""
  index.interval.bytes: "log.index.interval.bytes"
  internal.segment.bytes: ""
  leader.replication.throttled.replicas: ""
  local.retention.bytes: "log.local.retention.bytes"
  local.retention.ms: "log.local.retention.ms"
  max.compaction.lag.ms: "log.cleaner.max.compaction.lag.ms"
  max.message.bytes: "message.max.bytes"
  message.timestamp.after.max.ms: "log.message.timestamp.after.max.ms"
  message.timestamp.before.max.ms: "log.message.timestamp.before.max.ms"
  message.timestamp.type: "log.message.timestamp.type"
  min.cleanable.dirty.ratio: "log.cleaner.min.cleanable.ratio"
  min.compaction.lag.ms: "log.cleaner.min.compaction.lag.ms"
  odradek.queue.timers.retention.ms: ""
  odradek.share.delivery.delay.ms: ""
  odradek.share.finished.retention.ms: ""
  preallocate: "log.preallocate"
  remote.copy.lag.bytes: "log.remote.copy.lag.bytes"
  remote.copy.lag.ms: "log.remote.copy.lag.ms"
  remote.log.copy.disable: ""
  remote.log.delete.on.disable: ""
  remote.storage.enable: ""
  retention.bytes: "log.retention.bytes"
  retention.ms: "log.retention.ms"
  segment.bytes: "log.segment.bytes"
  segment.index.bytes: "log.index.size.max.bytes"
  segment.jitter.ms: "log.roll.jitter.ms"
  segment.ms: "log.roll.ms"
  max.request.size: "message.max.bytes"
  fetch.message.max.bytes: "fetch.max.bytes"
  max.partition.fetch.bytes: "fetch.max.bytes"
  bootstrap.servers: "listeners"
  security.protocol: "listener.security.protocol.map"
  replication.factor: "default.replication.factor"
