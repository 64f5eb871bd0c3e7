// The public types of `odradek/testing`. They are published in one file with those of index.ts, so they must not refer to other files.
import type { Buffer } from 'node:buffer'

/**
 * Milliseconds, or text with a unit, such as `'30s'` or `'7d'`. A timeout is at most 24 days, and a setting of a queue at most 3,650 days.
 */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}`

/** Kafka configuration by key, such as `{ 'min.insync.replicas': 2 }`. */
export type Config = Readonly<Record<string, string | number | boolean>>

export interface ClusterOptions {
  /** The number of brokers, from 1 to 32. They have the ids 1 to N. Default: 1. */
  readonly brokers?: number | undefined
  /**
   * Runs a controller in each of the first three brokers, so that faults hit both. Default: false, which runs one separate controller that
   * faults never touch.
   */
  readonly combined?: boolean | undefined
  /**
   * Stores the data in this directory, which `stop()` keeps. Reopen it with the same `brokers` and `combined`. Default: the data is in
   * memory.
   */
  readonly dataDir?: string | undefined
  /** The port of broker 1. The other brokers take the following ports. Default: 0, which selects free ports. */
  readonly port?: number | undefined
  /**
   * Serves the web console at {@link Cluster.consoleUrl}, on a free port or on the given one. On a secure cluster, log in as `admin` with
   * `cluster.admin.password`. Default: false.
   */
  readonly console?: boolean | { readonly port?: number | undefined } | undefined
  /**
   * Serves a schema registry at {@link Cluster.schemaRegistryUrl}, on a free port or on the given one. On a secure cluster, it uses HTTPS
   * and the cluster's users. Default: false.
   */
  readonly schemaRegistry?: boolean | { readonly port?: number | undefined } | undefined
  /**
   * Server configuration for every node. Unknown keys are rejected, and so are listeners, node ids, log directories and quorum addresses.
   * Unlike on a server, groups start at once, heartbeat intervals and idle fetches last 500 ms, and a
   * disconnected member is removed after 1 s. Broker demotion, scrubbing, the checks for full and slow disks, and the retention of deleted
   * topics are off.
   */
  readonly config?: Config | undefined
  /** Writes log lines of this level and above to standard error. Default: no output. */
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error' | undefined
  /** Runs SASL_SSL with an authorizer, generated certificates and the super user `admin`. See {@link SecureCluster}. Default: false. */
  readonly secure?: boolean | undefined
  /** Topics to create, by name. A topic that already exists in `dataDir` is left unchanged. */
  readonly topics?: Readonly<Record<string, TopicOptions>> | undefined
  /** Work queues to create, by name, as with `odradek queue create`. A queue that already exists in `dataDir` is left unchanged. */
  readonly queues?: Readonly<Record<string, QueueOptions>> | undefined
  /**
   * A file for `odradek apply -f`, as a path, a file URL or its parsed content; or a directory, or a list. Replica counts are lowered to
   * `brokers`, and users and ACLs are skipped without `secure`.
   * Resources in `dataDir` are changed to match, unless that deletes records.
   */
  readonly resources?: string | object | readonly (string | object)[] | undefined
}

export interface QueueOptions {
  /**
   * The deliveries of a job before it is dead: from 2 to 10, or up to 25 if the brokers raise `group.share.max.delivery.count.limit`.
   * Default: 5.
   */
  readonly attempts?: number | undefined
  /** The pause before the second attempt. It doubles with each attempt, up to `maxBackoff`. Default: 1 s. */
  readonly backoff?: Duration | undefined
  /** The longest pause between attempts. It must not be below `backoff`. Default: 15 min. */
  readonly maxBackoff?: Duration | undefined
  /**
   * The time after which the job of a silent worker goes to another one: from 15 to 60 s, unless the brokers set other limits. Default:
   * `group.share.record.lock.duration.ms`, normally 30 s.
   */
  readonly lockDuration?: Duration | undefined
  /**
   * All workers together get at most `max` jobs in any period of the length `per`, which can be up to 366 days. Retries count too. To change
   * it later, set the group's `odradek.share.rate.limit` to a value such as `10/1m`. Default: no limit.
   */
  readonly rateLimit?: { readonly max: number; readonly per: Duration } | undefined
  /** The age at which finished jobs are deleted. Default: 1 day. */
  readonly keepFinished?: Duration | undefined
  /** Creates the timer topic now, as a failback can require. By default, a queue gets it on first use. */
  readonly jobDelays?: true | undefined
  /** Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /** Default: `default.replication.factor`, normally the number of brokers, up to 3. */
  readonly replicationFactor?: number | undefined
}

export interface TopicOptions {
  /** Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /** Default: `default.replication.factor`, normally the number of brokers, up to 3. */
  readonly replicationFactor?: number | undefined
  /** Topic configuration, such as `{ 'retention.ms': '7d' }`. */
  readonly config?: Config | undefined
  /** Leaves an existing topic unchanged, instead of rejecting with `TOPIC_ALREADY_EXISTS`. */
  readonly ifNotExists?: boolean | undefined
}

export interface RecordsOptions {
  /** Default: all partitions. */
  readonly partition?: number | undefined
  /**
   * `read_committed`, the default, omits the records of aborted transactions. It ends before the first open transaction of each partition,
   * without waiting for it. `read_uncommitted` returns all records below the high watermark.
   */
  readonly isolationLevel?: 'read_uncommitted' | 'read_committed' | undefined
}

export interface WaitOptions {
  /** The time until the call rejects with `TIMEOUT`. Neither fake timers nor `advanceClock` affect it. Default: 30 s. */
  readonly timeoutMs?: Duration | undefined
}

/** A running cluster. Its methods fail with a {@link ClusterError}. */
export interface Cluster {
  /** The `host:port` of every broker, for a client's configuration. */
  readonly bootstrapServers: string[]
  readonly brokerIds: number[]
  readonly clusterId: string
  /** Null without the `console` option or `odradek.http.listener`. A reachable broker serves it, so it works during faults. */
  readonly consoleUrl: string | null
  /**
   * Null without the `schemaRegistry` option. A reachable broker serves it, so it works during faults. Serializers cache ids, so schemas
   * stay for the life of the cluster, and `clearTopic('_schemas')` is refused.
   */
  readonly schemaRegistryUrl: string | null
  readonly events: ClusterEvents

  /** Throws `UNKNOWN_BROKER` if there is no broker with this id. */
  broker(id: number): Broker

  /** Resolves when every partition has a leader that serves requests and that all reachable brokers know. Waits at most 30 s. */
  createTopic(name: string, options?: TopicOptions): Promise<void>
  /** The controller's current view of the topic. Does not wait for a failover. */
  describeTopic(name: string): Promise<TopicDescription>
  /** The id of the partition's leader. Waits up to 30 s for a leader that serves requests, so after a fault it returns the new leader. */
  leaderOf(topic: string, partition: number): Promise<number>
  /** Decodes the keys and values with the topic's codecs. Rejects with `INVALID_ARGUMENT` if a record does not fit. */
  records<Key, Value>(topic: TypedTopic<never, Key, never, Value>, options?: RecordsOptions): Promise<TopicRecord<Key, Value>[]>
  /** The topic's committed records, ordered by partition and offset. Injected failures do not affect this call. Waits at most 30 s. */
  records(topic: string, options?: RecordsOptions): Promise<TopicRecord[]>
  /** Encodes the keys and values with the topic's codecs. If a record does not fit, it writes none and rejects with `INVALID_ARGUMENT`. */
  produce<T extends TypedTopic>(
    topic: T,
    records: readonly NewRecord<Parameters<T['key']['encode']>[0], Parameters<T['value']['encode']>[0]>[],
    options?: WaitOptions,
  ): Promise<RecordPosition[]>
  /**
   * Writes the records to an existing topic, idempotently and with acks=all. Resolves with their positions, in the given order. The write
   * is not atomic: an error says how many records were acknowledged.
   *
   * @example
   * await cluster.produce('orders', [{ key: 'alice', value: JSON.stringify({ id: 1 }) }])
   */
  produce(topic: string, records: readonly NewRecord[], options?: WaitOptions): Promise<RecordPosition[]>
  /**
   * Deletes all records, also of a compacted topic. Offsets do not restart at 0, so running producers and consumers continue. For a queue,
   * it deletes the waiting, delayed, retrying and dead jobs. Consumers first get up to 1 s to read the records, and running jobs up to 2 s
   * to end. Committed offsets and open transactions stay.
   */
  clearTopic(topic: string | TypedTopic, options?: WaitOptions): Promise<void>

  /** Decodes the keys and values with the topic's codecs. */
  waitForRecords<Key, Value>(
    topic: TypedTopic<never, Key, never, Value>,
    count: number,
    options?: RecordsOptions & WaitOptions,
  ): Promise<TopicRecord<Key, Value>[]>
  /** Waits until the topic exists and has at least `count` committed records. Resolves with all of them, ordered as by `records`. */
  waitForRecords(topic: string, count: number, options?: RecordsOptions & WaitOptions): Promise<TopicRecord[]>
  /**
   * Waits until the group is stable and has a position in each assigned partition, so that it receives later records even if it starts at
   * the latest offset. With `members`, the group must have exactly that many members. Groups that start at the same time on one topic
   * need different client ids.
   */
  waitForAssignment(group: string, options?: WaitOptions & { readonly members?: number | undefined }): Promise<GroupMember[]>
  /** Like `leaderOf`, but also waits until the leader is a broker other than `not`. */
  waitForLeader(topic: string, partition: number, options?: WaitOptions & { readonly not?: number | undefined }): Promise<number>
  /** Waits until the ISR has exactly `size` members and all reachable brokers know it. Resolves with the members. */
  waitForIsr(topic: string, partition: number, size: number, options?: WaitOptions): Promise<number[]>
  /**
   * Waits until the group has committed `offset` or a higher offset, and resolves with the committed offset. A consumer commits the offset
   * of the next record to read: 10 after the records 0 to 9.
   */
  waitForCommittedOffset(group: string, topic: string, partition: number, offset: number, options?: WaitOptions): Promise<number>

  /**
   * Responds to the next matching request with a Kafka error, without executing it. With `topic`, only that topic or partition fails, and
   * the rest of the request is executed. A Produce request with acks=0 has no response, so its connection is closed, as in Kafka.
   * ApiVersions cannot fail with `UNSUPPORTED_VERSION`.
   *
   * @example
   * await cluster.failNext('Produce', { topic: 'orders', error: 'NOT_ENOUGH_REPLICAS', times: 2 })
   */
  failNext(api: KafkaApiName, options: RequestFilter & { readonly error: KafkaErrorName }): Promise<Injection>
  /** Executes the next matching request `ms` later. Later requests on its connection wait behind it. */
  delayNext(api: KafkaApiName, options: RequestFilter & { readonly ms: Duration }): Promise<Injection>
  /** Executes the next matching request, waits for its result, and then closes the connection instead of responding. */
  dropNextResponse(api: KafkaApiName, options?: RequestFilter): Promise<Injection>

  /**
   * Moves the clock of all nodes forward, for retention, expiry, transaction timeouts and delayed jobs. The clocks of clients do not
   * move, and neither do broker sessions and request timeouts. The limit is 100 years for each call.
   */
  advanceClock(ms: Duration): Promise<void>
  /** Undoes all faults and latency, and cancels all injections. Resolves when every partition has a leader and a full ISR. */
  heal(options?: WaitOptions): Promise<void>
  /**
   * Stops all nodes and the worker thread, and rejects pending calls with `CLUSTER_STOPPED`. Idempotent. If a node has failed, it still
   * releases everything, and then rejects with `CLUSTER_FAILED`.
   */
  stop(): Promise<void>
  /** Calls `stop()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * A cluster that was started with `secure: true`.
 *
 * @example
 * const kafka = new Kafka({ brokers: cluster.bootstrapServers, ...cluster.admin.kafkajs })
 */
export interface SecureCluster extends Cluster {
  /** The settings of the super user `admin`. */
  readonly admin: ClientSettings
  /**
   * Creates a SCRAM-SHA-256 user without ACLs, or changes its password. Resolves when all reachable brokers know the password.
   * The default password is random.
   */
  createUser(username: string, password?: string): Promise<ClientSettings>
}

/** The settings with which a client logs in: SASL_SSL with SCRAM-SHA-256. */
export interface ClientSettings {
  /** The CA certificate, in PEM. */
  readonly ca: string
  readonly username: string
  readonly password: string
  /** Spread it into the options of `new Kafka()`. */
  readonly kafkajs: {
    readonly ssl: { readonly ca: string }
    readonly sasl: { readonly mechanism: 'scram-sha-256'; readonly username: string; readonly password: string }
  }
  /** Spread it into the options of a client of `@platformatic/kafka`. Pass `acks: -1` to each `send()`. */
  readonly platformatic: {
    readonly tls: { readonly ca: string }
    readonly sasl: { readonly mechanism: 'SCRAM-SHA-256'; readonly username: string; readonly password: string }
  }
}

/**
 * One broker. A fault is in effect when its promise resolves. The controller fences a killed broker at once, and a paused or isolated one
 * after `broker.session.timeout.ms`.
 */
export interface Broker {
  readonly id: number
  /** `host:port`. It stays the same after a restart. */
  readonly address: string
  /** Crashes the broker, like SIGKILL. Its connections are reset. */
  kill(): Promise<void>
  /** Performs a controlled shutdown, like SIGTERM: the broker transfers its leaderships first. */
  stop(): Promise<void>
  /** Stops the broker if it is up, and starts it with its port and data. Resolves when it serves requests. */
  restart(): Promise<void>
  /** Freezes the broker, like SIGSTOP or a long GC pause. Its connections stay open. Rejects if the broker is down. */
  pause(): Promise<void>
  /** Undoes `pause()`. */
  resume(): Promise<void>
  /** Stops all traffic between the broker and the other nodes. Clients still reach it. */
  isolate(): Promise<void>
  /** Undoes `isolate()`. */
  reconnect(): Promise<void>
  /**
   * Delays everything that the broker sends to clients and other brokers. 0 removes the latency. Heartbeats to the controller are not
   * delayed.
   */
  setLatency(ms: Duration): Promise<void>
}

/**
 * Selects among the client requests that arrive after the call. Replication and the methods of {@link Cluster} are never affected. If several
 * injections match a request, the oldest one takes it.
 */
export interface RequestFilter {
  /** The number of requests, or Infinity. Default: 1. */
  readonly times?: number | undefined
  /** Only for APIs whose response has a result per topic or partition, unlike JoinGroup. */
  readonly topic?: string | undefined
  /** Requires `topic`. */
  readonly partition?: number | undefined
  /** The id of the broker that receives the request. */
  readonly broker?: number | undefined
  /** Only requests from this client id. */
  readonly clientId?: string | undefined
}

/** A rule of `failNext`, `delayNext` or `dropNextResponse`. It survives broker restarts. */
export interface Injection {
  /** A request counts when it fails, when its delay starts, or when its connection is closed. */
  timesFired(): Promise<number>
  /** Waits until the rule has fired `times` times. Default: until it is used up, or until it has fired once if it has no limit. */
  waitUntilFired(options?: WaitOptions & { readonly times?: number | undefined }): Promise<void>
  /** Removes the rule, and ends its running delays. Idempotent. */
  cancel(): Promise<void>
}

export interface TopicDescription {
  name: string
  /** By partition index. */
  partitions: PartitionDescription[]
}

export interface PartitionDescription {
  partition: number
  /** Null if the partition has no leader. */
  leader: number | null
  /** The preferred leader first. */
  replicas: number[]
  /** In ascending order. */
  isr: number[]
}

export interface GroupMember {
  memberId: string
  clientId: string
  /** Ordered by topic and then by partition. */
  partitions: { topic: string; partition: number }[]
}

/** A string is written as UTF-8. */
export type RecordData = string | Uint8Array | null

export interface NewRecord<Key = RecordData, Value = RecordData> {
  /** Default: null. */
  readonly key?: Key | null | undefined
  /** Null is a tombstone. */
  readonly value: Value
  /** An array can repeat a key. */
  readonly headers?: Readonly<Record<string, RecordData>> | readonly { readonly key: string; readonly value: RecordData }[] | undefined
  /** Default: the partition that the Java producer and kafkajs choose for the key, or 0 without a key. */
  readonly partition?: number | undefined
  /** Milliseconds since 1970. Default: the brokers' time, which includes `advanceClock`. */
  readonly timestamp?: number | undefined
}

/** A result of `topic()` from `odradek/client`. The codecs of a schema registry need the `schemaRegistry` option. */
export interface TypedTopic<KeyIn = never, KeyOut = unknown, ValueIn = never, ValueOut = unknown> {
  readonly name: string
  readonly key: { encode(key: KeyIn, context: never): unknown; decode(bytes: Buffer, context: never): KeyOut | Promise<KeyOut> }
  readonly value: { encode(value: ValueIn, context: never): unknown; decode(bytes: Buffer, context: never): ValueOut | Promise<ValueOut> }
  readonly tombstones: boolean
}

export interface RecordPosition {
  partition: number
  offset: number
}

export interface TopicRecord<Key = Buffer, Value = Buffer | null> {
  topic: string
  partition: number
  offset: number
  /** Milliseconds since 1970. */
  timestamp: number
  key: Key | null
  value: Value
  /** In the producer's order. A key can occur more than once. */
  headers: { key: string; value: Buffer | null }[]
}

/** The fields of each event type. Later releases may add types and fields. */
export interface ClusterEventFields {
  'broker-killed': { broker: number }
  'broker-stopped': { broker: number }
  /** The broker has begun to start. `broker-unfenced` follows. */
  'broker-restarted': { broker: number }
  'broker-paused': { broker: number }
  'broker-resumed': { broker: number }
  'broker-isolated': { broker: number }
  'broker-reconnected': { broker: number }
  /** The controller has taken the broker out of service. */
  'broker-fenced': { broker: number }
  'broker-unfenced': { broker: number }
  /** Another node has become the active controller. Occurs only with `combined`. */
  'controller-changed': { from: number; to: number }
  /** Null means no leader. */
  'leader-changed': { topic: string; partition: number; from: number | null; to: number | null }
  /** The members are in ascending order. */
  'isr-changed': { topic: string; partition: number; from: number[]; to: number[] }
  'topic-created': { topic: string }
  'topic-deleted': { topic: string }
}

export type ClusterEventType = keyof ClusterEventFields

/** `timestamp` is the real time in milliseconds since 1970. */
export type ClusterEvent<Type extends ClusterEventType = ClusterEventType> = {
  [Each in Type]: { type: Each; timestamp: number } & ClusterEventFields[Each]
}[Type]

/**
 * The changes since `startCluster` resolved, except those of internal topics. The event list holds the latest 10,000 events and stays readable
 * after `stop()`. `for await` yields every event from the start of the loop until `stop()`.
 */
export interface ClusterEvents extends AsyncIterable<ClusterEvent> {
  /** The event list, oldest first. */
  all<Type extends ClusterEventType = ClusterEventType>(type?: Type): ClusterEvent<Type>[]
  last<Type extends ClusterEventType>(type: Type): ClusterEvent<Type> | undefined
  /** The first event of this type after the call. Call it before the action that causes the event, and await it afterwards. */
  next<Type extends ClusterEventType>(type: Type, options?: WaitOptions): Promise<ClusterEvent<Type>>
}

export type ClusterErrorCode =
  /** An option or argument is unknown, or has the wrong type or value. This includes the keys and values of `config`. */
  | 'INVALID_ARGUMENT'
  | 'UNKNOWN_BROKER'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'TOPIC_ALREADY_EXISTS'
  /** The call is not possible in the current state of the brokers, such as `pause()` of a killed broker. */
  | 'INVALID_STATE'
  /** A wait reached `timeoutMs`. The message includes the last state that it saw. */
  | 'TIMEOUT'
  /** The nodes could not start, for example because of a disk error or a port that is in use. */
  | 'START_FAILED'
  /** The cluster was stopped before or during the call. */
  | 'CLUSTER_STOPPED'
  /** A node or the worker thread failed by itself. `cause` holds the original error. */
  | 'CLUSTER_FAILED'

/** An `OdradekError`. Compare `code`, which is stable. Messages may change. */
export interface ClusterError extends Error {
  readonly name: 'ClusterError'
  readonly code: ClusterErrorCode
  readonly cause?: unknown
}

// `npm run reference` generates the members.
/** The APIs that brokers serve to clients. */
export type KafkaApiName =
  | 'Produce'
  | 'Fetch'
  | 'ListOffsets'
  | 'Metadata'
  | 'OffsetCommit'
  | 'OffsetFetch'
  | 'FindCoordinator'
  | 'JoinGroup'
  | 'Heartbeat'
  | 'LeaveGroup'
  | 'SyncGroup'
  | 'DescribeGroups'
  | 'ListGroups'
  | 'ApiVersions'
  | 'CreateTopics'
  | 'DeleteTopics'
  | 'DeleteRecords'
  | 'InitProducerId'
  | 'OffsetForLeaderEpoch'
  | 'AddPartitionsToTxn'
  | 'AddOffsetsToTxn'
  | 'EndTxn'
  | 'WriteTxnMarkers'
  | 'TxnOffsetCommit'
  | 'DescribeAcls'
  | 'CreateAcls'
  | 'DeleteAcls'
  | 'DescribeConfigs'
  | 'AlterConfigs'
  | 'AlterReplicaLogDirs'
  | 'DescribeLogDirs'
  | 'CreatePartitions'
  | 'CreateDelegationToken'
  | 'RenewDelegationToken'
  | 'ExpireDelegationToken'
  | 'DescribeDelegationToken'
  | 'DeleteGroups'
  | 'ElectLeaders'
  | 'IncrementalAlterConfigs'
  | 'AlterPartitionReassignments'
  | 'ListPartitionReassignments'
  | 'OffsetDelete'
  | 'DescribeClientQuotas'
  | 'AlterClientQuotas'
  | 'DescribeUserScramCredentials'
  | 'AlterUserScramCredentials'
  | 'DescribeQuorum'
  | 'UpdateFeatures'
  | 'DescribeCluster'
  | 'DescribeProducers'
  | 'UnregisterBroker'
  | 'DescribeTransactions'
  | 'ListTransactions'
  | 'ConsumerGroupHeartbeat'
  | 'ConsumerGroupDescribe'
  | 'ListConfigResources'
  | 'DescribeTopicPartitions'
  | 'ShareGroupHeartbeat'
  | 'ShareGroupDescribe'
  | 'ShareFetch'
  | 'ShareAcknowledge'
  | 'AddRaftVoter'
  | 'RemoveRaftVoter'
  | 'InitializeShareGroupState'
  | 'ReadShareGroupState'
  | 'WriteShareGroupState'
  | 'DeleteShareGroupState'
  | 'ReadShareGroupStateSummary'
  | 'StreamsGroupHeartbeat'
  | 'StreamsGroupDescribe'
  | 'DescribeShareGroupOffsets'
  | 'AlterShareGroupOffsets'
  | 'DeleteShareGroupOffsets'
  | 'StreamsGroupTopologyDescriptionUpdate'
  | 'UnregisterController'
  | 'AlterMirror'
  | 'DescribeMirrors'
  | 'InspectMirrorSource'
  | 'AppendRestored'
  | 'CheckRemoteStorage'
  | 'RecoverMetadata'
  | 'ResolveRemoteHistory'
  | 'MoveTransactions'
  | 'SyncRedirect'
  | 'CallSchemaRegistry'
  | 'SyncSchemas'
  | 'DescribeSharePartitions'
  | 'ListShareGroupTopics'
  | 'DescribeTls'
  | 'ListConnections'
  | 'DescribeRelease'
  | 'DescribeAuditTrail'
  | 'ExportScramUsers'
  | 'ImportScramUsers'
  | 'RecordBackup'
  | 'DescribeRetention'
  | 'AcquireSharePermits'

/** The errors of Kafka's protocol. */
export type KafkaErrorName =
  | 'UNKNOWN_SERVER_ERROR'
  | 'OFFSET_OUT_OF_RANGE'
  | 'CORRUPT_MESSAGE'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'INVALID_FETCH_SIZE'
  | 'LEADER_NOT_AVAILABLE'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'REQUEST_TIMED_OUT'
  | 'BROKER_NOT_AVAILABLE'
  | 'REPLICA_NOT_AVAILABLE'
  | 'MESSAGE_TOO_LARGE'
  | 'STALE_CONTROLLER_EPOCH'
  | 'OFFSET_METADATA_TOO_LARGE'
  | 'NETWORK_EXCEPTION'
  | 'COORDINATOR_LOAD_IN_PROGRESS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'NOT_COORDINATOR'
  | 'INVALID_TOPIC_EXCEPTION'
  | 'RECORD_LIST_TOO_LARGE'
  | 'NOT_ENOUGH_REPLICAS'
  | 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  | 'INVALID_REQUIRED_ACKS'
  | 'ILLEGAL_GENERATION'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'INVALID_GROUP_ID'
  | 'UNKNOWN_MEMBER_ID'
  | 'INVALID_SESSION_TIMEOUT'
  | 'REBALANCE_IN_PROGRESS'
  | 'INVALID_COMMIT_OFFSET_SIZE'
  | 'TOPIC_AUTHORIZATION_FAILED'
  | 'GROUP_AUTHORIZATION_FAILED'
  | 'CLUSTER_AUTHORIZATION_FAILED'
  | 'INVALID_TIMESTAMP'
  | 'UNSUPPORTED_SASL_MECHANISM'
  | 'ILLEGAL_SASL_STATE'
  | 'UNSUPPORTED_VERSION'
  | 'TOPIC_ALREADY_EXISTS'
  | 'INVALID_PARTITIONS'
  | 'INVALID_REPLICATION_FACTOR'
  | 'INVALID_REPLICA_ASSIGNMENT'
  | 'INVALID_CONFIG'
  | 'NOT_CONTROLLER'
  | 'INVALID_REQUEST'
  | 'UNSUPPORTED_FOR_MESSAGE_FORMAT'
  | 'POLICY_VIOLATION'
  | 'OUT_OF_ORDER_SEQUENCE_NUMBER'
  | 'DUPLICATE_SEQUENCE_NUMBER'
  | 'INVALID_PRODUCER_EPOCH'
  | 'INVALID_TXN_STATE'
  | 'INVALID_PRODUCER_ID_MAPPING'
  | 'INVALID_TRANSACTION_TIMEOUT'
  | 'CONCURRENT_TRANSACTIONS'
  | 'TRANSACTION_COORDINATOR_FENCED'
  | 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  | 'SECURITY_DISABLED'
  | 'OPERATION_NOT_ATTEMPTED'
  | 'KAFKA_STORAGE_ERROR'
  | 'LOG_DIR_NOT_FOUND'
  | 'SASL_AUTHENTICATION_FAILED'
  | 'UNKNOWN_PRODUCER_ID'
  | 'REASSIGNMENT_IN_PROGRESS'
  | 'DELEGATION_TOKEN_AUTH_DISABLED'
  | 'DELEGATION_TOKEN_NOT_FOUND'
  | 'DELEGATION_TOKEN_OWNER_MISMATCH'
  | 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'
  | 'DELEGATION_TOKEN_AUTHORIZATION_FAILED'
  | 'DELEGATION_TOKEN_EXPIRED'
  | 'INVALID_PRINCIPAL_TYPE'
  | 'NON_EMPTY_GROUP'
  | 'GROUP_ID_NOT_FOUND'
  | 'FETCH_SESSION_ID_NOT_FOUND'
  | 'INVALID_FETCH_SESSION_EPOCH'
  | 'LISTENER_NOT_FOUND'
  | 'TOPIC_DELETION_DISABLED'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'UNSUPPORTED_COMPRESSION_TYPE'
  | 'STALE_BROKER_EPOCH'
  | 'OFFSET_NOT_AVAILABLE'
  | 'MEMBER_ID_REQUIRED'
  | 'PREFERRED_LEADER_NOT_AVAILABLE'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'FENCED_INSTANCE_ID'
  | 'ELIGIBLE_LEADERS_NOT_AVAILABLE'
  | 'ELECTION_NOT_NEEDED'
  | 'NO_REASSIGNMENT_IN_PROGRESS'
  | 'GROUP_SUBSCRIBED_TO_TOPIC'
  | 'INVALID_RECORD'
  | 'UNSTABLE_OFFSET_COMMIT'
  | 'THROTTLING_QUOTA_EXCEEDED'
  | 'PRODUCER_FENCED'
  | 'RESOURCE_NOT_FOUND'
  | 'DUPLICATE_RESOURCE'
  | 'UNACCEPTABLE_CREDENTIAL'
  | 'INCONSISTENT_VOTER_SET'
  | 'INVALID_UPDATE_VERSION'
  | 'FEATURE_UPDATE_FAILED'
  | 'PRINCIPAL_DESERIALIZATION_FAILURE'
  | 'SNAPSHOT_NOT_FOUND'
  | 'POSITION_OUT_OF_RANGE'
  | 'UNKNOWN_TOPIC_ID'
  | 'DUPLICATE_BROKER_REGISTRATION'
  | 'BROKER_ID_NOT_REGISTERED'
  | 'INCONSISTENT_TOPIC_ID'
  | 'INCONSISTENT_CLUSTER_ID'
  | 'TRANSACTIONAL_ID_NOT_FOUND'
  | 'FETCH_SESSION_TOPIC_ID_ERROR'
  | 'INELIGIBLE_REPLICA'
  | 'NEW_LEADER_ELECTED'
  | 'OFFSET_MOVED_TO_TIERED_STORAGE'
  | 'FENCED_MEMBER_EPOCH'
  | 'UNRELEASED_INSTANCE_ID'
  | 'UNSUPPORTED_ASSIGNOR'
  | 'STALE_MEMBER_EPOCH'
  | 'MISMATCHED_ENDPOINT_TYPE'
  | 'UNSUPPORTED_ENDPOINT_TYPE'
  | 'UNKNOWN_CONTROLLER_ID'
  | 'UNKNOWN_SUBSCRIPTION_ID'
  | 'TELEMETRY_TOO_LARGE'
  | 'INVALID_REGISTRATION'
  | 'TRANSACTION_ABORTABLE'
  | 'INVALID_RECORD_STATE'
  | 'SHARE_SESSION_NOT_FOUND'
  | 'INVALID_SHARE_SESSION_EPOCH'
  | 'FENCED_STATE_EPOCH'
  | 'INVALID_VOTER_KEY'
  | 'DUPLICATE_VOTER'
  | 'VOTER_NOT_FOUND'
  | 'INVALID_REGULAR_EXPRESSION'
  | 'REBOOTSTRAP_REQUIRED'
  | 'STREAMS_INVALID_TOPOLOGY'
  | 'STREAMS_INVALID_TOPOLOGY_EPOCH'
  | 'STREAMS_TOPOLOGY_FENCED'
  | 'SHARE_SESSION_LIMIT_REACHED'
  | 'GROUP_DELETION_FAILED'
  | 'STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED'
  | 'CONTROLLER_ID_NOT_REGISTERED'
