// The public types of `odradek/client`. They are published with node/index.ts as one file, so they must not refer to other files.

/** Milliseconds, or text with a unit, such as `'30s'`. The limit is 24 days, unless an option states another. */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}`

export type Compression = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/**
 * Chooses the partition of a record that names none. `'java'` also matches kafkajs 2, `'kafkajs-legacy'` matches kafkajs 1 and its
 * `LegacyPartitioner`, and `'librdkafka'` matches that library's default. A function returns a partition, or undefined for Java's choice.
 * A dead letter also gets Java's choice if the function fails. The built-in ones move records without a key to the next partition after
 * 16 KiB.
 */
export type Partitioner = 'java' | 'kafkajs-legacy' | 'librdkafka' | ((record: PartitionerInput) => number | undefined)

/** A record after encoding. A partitioner must not change or keep its buffers. */
export interface PartitionerInput {
  readonly topic: string
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** The last value of each header. */
  readonly headers: Readonly<Record<string, Buffer | null | undefined>>
  readonly partitionCount: number
}

/** A bearer token, optionally with SASL extensions such as Confluent Cloud's `logicalCluster`. */
export type OAuthToken = string | { readonly token: string; readonly extensions?: Readonly<Record<string, string>> | undefined }

export interface ConnectOptions {
  /** `host:port` addresses, as an array or separated by commas. Name at least three. Default: `bootstrap.servers` in `configFile`. */
  readonly bootstrapServers?: string | readonly string[] | undefined
  /**
   * The `security.protocol`, `ssl.*` and `sasl.*` properties of a Java or librdkafka client. It must include `security.protocol`.
   * `onError` gets `OPTION_IGNORED` for the keys that have no effect. Default: plaintext.
   */
  readonly config?: Readonly<Record<string, string | number | boolean>> | undefined
  /** Reads the properties from a file, as `--command-config` does. It excludes `config`. */
  readonly configFile?: string | undefined
  /**
   * Returns the token for each OAUTHBEARER login and re-authentication, so cache a costly one. A call that throws or takes over 7 s counts
   * as an unreachable identity provider. Requires the `security.protocol` SASL_SSL or SASL_PLAINTEXT.
   */
  readonly oauthToken?: (() => OAuthToken | Promise<OAuthToken>) | undefined
  /**
   * The `broker.rack` of the nearest brokers. Consumers read from a replica there, if the brokers have
   * `replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector`. Sends and workers always use the leader.
   */
  readonly rack?: string | undefined
  /** Use the same one as the other producers of a topic, so that each key stays in its partition. Default: `'java'`. */
  readonly partitioner?: Partitioner | undefined
  /** The time for one request. The client leaves a dead broker sooner, when its successor is elected. Default: 30 s. */
  readonly timeoutMs?: Duration | undefined
  /** The name of this application in the cluster's logs, quotas and group descriptions. Default: `odradek-client`. */
  readonly clientId?: string | undefined
  /** Plain kafkajs reads only `none` and `gzip`. Default: `none`. */
  readonly compression?: Compression | undefined
  /** The memory for unacknowledged records. When it is used up, `send` waits. Default: 32 MiB. */
  readonly bufferBytes?: number | undefined
  /** The time for one `send`, including its retries and any wait for a quota. An asynchronous codec gets as much again. Default: 2 min. */
  readonly sendTimeoutMs?: Duration | undefined
  /**
   * The registry of `avro()`, `protobuf()` and `jsonSchema()`: its URLs, or Confluent's properties, such as
   * `{ url, 'basic.auth.user.info' }`. Default: the one in `configFile`, or else the cluster's own.
   */
  readonly schemaRegistry?: string | readonly string[] | Readonly<Record<string, string>> | undefined
  /** Cancels `connect`, and later closes the client. */
  readonly signal?: AbortSignal | undefined
  /** Receives the problems that no call reports, such as a failing handler or a truncated log. Default: a line on standard error, with the stack of each distinct error of a handler. */
  readonly onError?: ((error: ClientError) => void) | undefined
}

/** Compare `code`, which is stable. Messages may change. */
export interface ClientError extends Error {
  /** Kafka's error name, such as `TOPIC_AUTHORIZATION_FAILED`, or a local cause, such as `UNREACHABLE`. */
  readonly code: string
}

export interface Client {
  /**
   * Resolves when every in-sync replica has the record. Records reach a partition in the order of the calls. A record may have up to 90
   * MiB, if the topic's `max.message.bytes` allows it. Rejects with a {@link SendError}. With an asynchronous codec, do not change a
   * record until the call has settled.
   */
  readonly send: Send
  /**
   * Resolves when the records of every `send` so far fit into `bufferBytes`. Await it in a loop that does not await its sends. It does not
   * cover transactions, which have their own buffers.
   */
  waitForBuffer(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /** Calls `handler` for each record. Partitions run concurrently, each in order. */
  consume<const T extends TopicRef | RegExp>(
    options: ConsumeOptions<T>,
    handler: (record: RecordOf<T>, context: HandlerContext) => unknown,
  ): Consumer
  /** Like `consume`, for consecutive records of one partition. They succeed or fail together. */
  consumeBatches<const T extends TopicRef | RegExp>(
    options: ConsumeOptions<T>,
    handler: (records: RecordOf<T>[], context: HandlerContext) => unknown,
  ): Consumer
  /** Runs a queue's jobs, in no order. A job is complete when `handler` resolves, and is retried when it throws. Waits for a missing queue. */
  work<const T extends TopicRef>(queue: T, handler: (job: Job<T>) => unknown): PausableWorker
  work<const T extends TopicRef>(queue: T, options: WorkerOptions | undefined, handler: (job: Job<T>) => unknown): PausableWorker
  /** Runs the records of any share group as jobs. Without a dead-letter topic, the group drops the jobs that fail for good. */
  work<const T extends TopicRef>(options: WorkOptions<T>, handler: (job: Job<T>) => unknown): PausableWorker
  /** Commits the records that `work` sends when it resolves, and aborts them when it throws. It times out after 60 s. */
  transaction<Result>(work: (transaction: Transaction) => Result, options?: TransactionOptions): Promise<Awaited<Result>>
  /**
   * Finishes running handlers and sends, commits, and leaves the groups. It gives up after a timeout, and never rejects. In a handler, it
   * waits for the other handlers. In a timer, an I/O callback or `onError`, it waits for all, so no handler may await that call.
   */
  close(options?: CloseOptions): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

export interface CloseOptions {
  /** The time for running handlers and sends. Default: 10 s. */
  readonly timeoutMs?: Duration | undefined
}

export interface Send<One = SendResult, Many = SendResult[]> {
  <T extends TopicRef>(topic: T, record: RecordFor<T>, options?: SendOptions): Promise<One>
  <T extends TopicRef>(topic: T, records: readonly RecordFor<T>[], options?: SendOptions): Promise<Many>
}

export interface SendOptions {
  /** Stops waiting. A record that has already left may still be stored. */
  readonly signal?: AbortSignal | undefined
}

export interface SendResult {
  readonly partition: number
  readonly offset: number
}

/** Text is stored as UTF-8. */
export type Bytes = string | Uint8Array

export interface OutgoingRecord<Key = Bytes, Value = Bytes | null> {
  /** Records with the same key go to the same partition. */
  readonly key?: Key | null | undefined
  readonly value: Value
  /** To repeat a header, give it an array of values, or pass an array of headers. */
  readonly headers?:
    | Readonly<Record<string, Bytes | readonly (Bytes | null)[] | null | undefined>>
    | readonly { readonly key: Bytes; readonly value: Bytes | null }[]
    | undefined
  /** Overrides the partitioner. */
  readonly partition?: number | undefined
  /** Milliseconds since 1970, also as a string of digits. Default: now. */
  readonly timestamp?: number | string | Date | undefined
  /** For a queue: the job starts after this time, at most 366 days. A negative number starts it at once. It excludes `at` and `timestamp`. */
  readonly delay?: Duration | undefined
  /** For a queue: the job starts at this time, by the brokers' clocks. A past time starts it at once. */
  readonly at?: Date | undefined
}

export interface IncomingRecord<Name extends string = string, Key = Buffer, Value = Buffer | null> {
  readonly topic: Name
  readonly partition: number
  readonly offset: number
  /** Milliseconds since 1970, or -1. */
  readonly timestamp: number
  readonly key: Key | null
  readonly value: Value
  /** The last value of each header. A change affects neither `rawHeaders`, nor a retry or a dead letter. */
  readonly headers: Record<string, Buffer | null | undefined>
  /** Every header, in order. */
  readonly rawHeaders: readonly { readonly key: Buffer; readonly value: Buffer | null }[]
}

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface ConsumeOptions<T extends TopicRef | RegExp = TopicRef | RegExp> {
  /**
   * Members of a group share the partitions and commit their offsets. Without a group, the consumer reads every partition. It then commits
   * nothing.
   */
  readonly group?: string | undefined
  /** A RegExp stands for every topic that it matches, now or later, except internal topics and `deadLetterTopic`. */
  readonly topics: readonly T[]
  /** Requires `group`. Default: `'consumer'` (KIP-848) where the cluster has it, and `'classic'` elsewhere, as on Kafka 3. */
  readonly groupProtocol?: 'consumer' | 'classic' | undefined
  /**
   * Static membership: a name that is unique in the group and survives a restart, of at most 249 letters, digits, `.`, `_` and `-`. After
   * `close`, the partitions wait for a consumer with this name until the session times out, by default after 45 s. Requires `group`.
   * If two consumers have the same name, one reports an error and waits: the newer one with KIP-848, and otherwise the older one.
   */
  readonly instanceId?: string | undefined
  /**
   * The time after which the group gives a crashed member's partitions to others. Default: 45 s. Brokers allow 6 s to 30 minutes by default.
   * Requires `group`, and selects the classic protocol. With KIP-848, set the group's `consumer.session.timeout.ms` instead.
   */
  readonly sessionTimeout?: Duration | undefined
  /**
   * Gives a member the same partitions of equally large topics, as a join needs. Set it in every member; kafkajs lacks it. Default: even
   * shares.
   */
  readonly assignor?: 'range' | undefined
  /**
   * The start in a partition without a committed offset. With `'end'`, a partition that was added after the group began to read its topic
   * is read from its start. A number is an offset, never a time. Default: `'start'`.
   */
  readonly from?: 'start' | 'end' | Date | number | undefined
  /**
   * Closes the consumer when the records that existed at its start are handled, in a group by any member. Await `finished`. It waits for
   * a missing topic, a paused partition and an open transaction. After waiting 10 s for other members, it also handles newer records.
   */
  readonly to?: 'end' | undefined
  /**
   * Awaited before a partition's first record, each time the consumer gets it. A returned offset is the next one to handle,
   * and overrides the committed offset and `from`. If it throws, it is called again, and the partition waits.
   * With `exactlyOnce`, a committed offset takes precedence.
   */
  readonly onAssign?: ((partition: PartitionAssignment) => number | null | void | PromiseLike<number | null | void>) | undefined
  /**
   * Awaited after the last handler of these partitions, before another member gets them: for 25 s, or within the timeout of `close`.
   * With `lost`, another member may already have them. Do not await `close` here or in `onAssign`.
   */
  readonly onRevoke?: ((partitions: readonly TopicPartition[], context: { readonly lost: boolean }) => unknown) | undefined
  /**
   * Receives a record whose handler has failed `attempts` times. It must not be one of `topics`. Without it, the record is retried until it
   * succeeds. The pauses between attempts are at most 30 s.
   */
  readonly deadLetterTopic?: string | undefined
  /** The calls of the handler before a record becomes a dead letter. Requires `deadLetterTopic`. Default: 5. */
  readonly attempts?: number | undefined
  /**
   * The number of partitions whose handlers run at once. Waiting partitions alternate after each call. A call stops counting at its
   * `timeout`, or 10 s after its partition is lost. The limit is 100,000. Default: all.
   */
  readonly concurrency?: number | undefined
  /**
   * The most records in one call of `consumeBatches`; `consume` refuses the option. The consumer does not wait to fill a batch. It fetches
   * about 1 MiB of a partition at most. The limit is 100,000. Default: 500.
   */
  readonly batchSize?: number | undefined
  /** Commits the records of the handler's `send` and the offset in one transaction. Requires `group`. Default: false. */
  readonly exactlyOnce?: boolean | undefined
  /**
   * The timeout of the transactions of `exactlyOnce`, which it requires. A crash delays the output's readers for this long. It rises while
   * transactions need more, up to 15 min. Default: 10 s.
   */
  readonly transactionTimeoutMs?: number | undefined
  /** Aborts the signal of a call that takes longer, and fails its attempt. Default: no limit. */
  readonly timeout?: Duration | undefined
  /** Closes the consumer. */
  readonly signal?: AbortSignal | undefined
  /** Default: the client's `onError`. */
  readonly onError?: ((error: ClientError) => void) | undefined
}

export interface HandlerContext {
  /** Belongs to this call, and aborts only while it runs: if the partition is lost, or the call or `close` has timed out. */
  readonly signal: AbortSignal
  /** Counts from 1. */
  readonly attempt: number
  /** With `exactlyOnce`, it is part of the transaction that commits the offset, and writes after the handler has resolved. */
  readonly send: Send<unknown, unknown>
}

/** The argument of `onAssign`. */
export interface PartitionAssignment extends TopicPartition {
  /** Changes when the topic is recreated, and at another site. Store it with an offset to recognize both. Empty if the broker has no ids. */
  readonly topicId: string
  /** The group's committed offset, if it has one. */
  readonly committed: number | null
}

/** The argument of `seek`. */
export interface SeekTarget extends TopicPartition {
  /**
   * The next record to handle. An offset outside the log becomes its nearest end. As in kafkajs, it can be a string of digits, `'-2'` for
   * the start, or `'-1'` for the end.
   */
  readonly offset: 'start' | 'end' | Date | number | `${number}`
}

/** An entry of `pause` and `resume`. With only `topic`, it stands for the whole topic, including partitions that the consumer gets later. */
export interface PartitionSelection {
  readonly topic: string
  readonly partition?: number | undefined
  /** Applies only without `partition`. An empty array selects nothing. */
  readonly partitions?: readonly number[] | undefined
}

/** A consumer's progress in one partition. */
export interface PartitionStatus extends TopicPartition {
  /** The next offset to handle. Null until the start is known. */
  readonly position: number | null
  /** The offset at which the group would continue. Null without a group, or while it is unknown. */
  readonly committed: number | null
  /** The offsets from `position` to the end. Null if no broker has named the end in the last 15 s. */
  readonly lag: number | null
  /** Whether `pause` applies to the partition. */
  readonly paused: boolean
  /** When `position` last moved, in milliseconds since 1970. */
  readonly lastProgressAt: number | null
  /**
   * The time since `position` moved or a broker confirmed that there is no record to read. It is 0 during a pause. A wait for the calls of
   * other partitions counts only while none of them ends.
   */
  readonly stalledMs: number
}

/** The result of `consumer.status()`. */
export interface ConsumerStatus {
  /** `joining` lasts until the consumer is ready, and returns while it rejoins its group. */
  readonly state: 'joining' | 'running' | 'closed'
  /** The assignment. */
  readonly partitions: readonly PartitionStatus[]
  /** The sum over the partitions. Null while any part is unknown. */
  readonly lag: number | null
  /** The latest progress in any of the partitions, in milliseconds since 1970. */
  readonly lastProgressAt: number | null
  /**
   * The longest stall of a partition, or the time spent joining. It stays low on a quiet topic, so it suits a liveness probe. Paused
   * partitions do not count.
   */
  readonly stalledMs: number
}

export interface Consumer {
  /** Resolves when the consumer has joined its group and knows where to start. Rejects if it is closed before, or cannot join. */
  readonly ready: Promise<void>
  /** Resolves when the consumer has closed. With `to`, it rejects if the consumer is closed before the end, or cannot join. */
  readonly finished: Promise<void>
  /** The assignment, the lag and the last progress. From the first call on, the lag of a paused or stuck partition is refreshed every 5 s. */
  status(): ConsumerStatus
  /**
   * Moves a partition after its running handler, and commits the new position. Before `ready`, it applies to the first assignment.
   * Later, it throws PARTITION_NOT_ASSIGNED for another member's partition. The end of the running batch is not committed, so a handler
   * can process a part of its batch and seek to the rest.
   */
  seek(target: SeekTarget): void
  /** Starts no further handler for these partitions, by default for all. The consumer stays in its group. */
  pause(partitions?: readonly PartitionSelection[]): void
  /** Undoes `pause`. */
  resume(partitions?: readonly PartitionSelection[]): void
  /** Finishes running handlers, commits, and leaves the group. It gives up after a timeout, and never rejects. In a handler, it waits for the other handlers. */
  close(options?: CloseOptions): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

export interface WorkOptions<T extends TopicRef = TopicRef> extends WorkerOptions {
  /** The share group. Each job goes to one of its workers at a time. */
  readonly group: string
  readonly topics: readonly T[]
}

export interface WorkerOptions {
  /** The number of handlers that run at once, at most 100,000. Default: 1. */
  readonly concurrency?: number | undefined
  /** Aborts the signal of a call that takes longer, and fails its attempt. Default: no limit. */
  readonly timeout?: Duration | undefined
  /**
   * This worker starts at most `max` jobs in any period of the length `per`. Waiting uses no attempt. Each worker counts for itself, from
   * its own start. `max` is at most 1,000,000. Default: no limit.
   *
   * @example
   * client.work('emails', { rateLimit: { max: 10, per: '1s' } }, sendEmail)
   */
  readonly rateLimit?: { readonly max: number; readonly per: Duration } | undefined
  /** Closes the worker. */
  readonly signal?: AbortSignal | undefined
  /** Default: the client's `onError`. */
  readonly onError?: ((error: ClientError) => void) | undefined
}

export type Job<T extends TopicRef = string> = RecordOf<T> & {
  /** Counts from 1. */
  readonly attempt: number
  /** When the job was sent, in epoch milliseconds. Delays and retries keep it, and `queue retry` assigns a new one. */
  readonly timestamp: number
  /** When this run became due, in epoch milliseconds: the end of its delay or back-off, or else `timestamp`. */
  readonly dueAt: number
  /** The number of earlier runs that ended with `RetryJob`. */
  readonly retries: number
  /** The same in every run of this job, also if a delay or a retry gives it a new offset. `queue retry` assigns a new one. */
  readonly idempotencyKey: string
  /** Aborts when the result no longer counts: the job's lock is lost, or the call or `close` has timed out. */
  readonly signal: AbortSignal
  /** Aborts when `close` starts to wait. The handler may finish, or throw the signal's reason to return the job without using an attempt. */
  readonly closing: AbortSignal
}

/** `returned`: the job went back without using an attempt. `delayed`: it waits after `RetryJob`. */
export type JobOutcome = 'completed' | 'retried' | 'rejected' | 'returned' | 'delayed'

/** The members that a worker shares with a consumer. */
export interface Worker {
  /** Resolves when the worker has joined its group. Rejects if it is closed before. */
  readonly ready: Promise<void>
  /** Finishes running jobs, returns the others, and leaves the group. It gives up after a timeout, and never rejects. In a handler, it waits for the other handlers. */
  close(options?: CloseOptions): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** The result of `work`. */
export interface PausableWorker extends Worker {
  /**
   * Starts no further job in this worker, for `duration` or until `resume`. Running jobs continue, and the others go back without using an
   * attempt. A later call can extend the pause, but does not shorten it.
   */
  pause(duration?: Duration): void
  /** Ends a pause. */
  resume(): void
}

export interface TransactionOptions {
  /** The `transactional.id`. A client that used it earlier then fails with TRANSACTIONAL_ID_TAKEN. Default: a random one. */
  readonly id?: string | undefined
  /** Aborts the transaction. */
  readonly signal?: AbortSignal | undefined
}

export interface Transaction {
  readonly send: Send
}

/** Converts keys or values. Neither method sees null. */
export interface Codec<Input, Output = Input> {
  encode(value: Input, context: CodecContext): Uint8Array | Promise<Uint8Array>
  decode(bytes: Buffer, context: CodecContext): Output | Promise<Output>
}

export interface CodecContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly headers: IncomingRecord['rawHeaders']
}

export interface JsonCodecOptions {
  /**
   * Applies to the fields of a sent value that the schema does not declare, such as a row's password hash. `'refuse'` fails the send with
   * `ENCODE_FAILED`, `'drop'` stores the value without them, and `'keep'` stores them without a check. For a Standard Schema, the check
   * runs the schema again on changed copies, with any side effects. It fails beyond a depth of 500, or if an object
   * has more than 200 required fields whose keys and values are both transformed. Default: `'refuse'`.
   */
  readonly undeclaredFields?: 'refuse' | 'drop' | 'keep' | undefined
  /**
   * Applies to an integer that a number cannot hold, such as a 64-bit id. `'refuse'` fails with `DECODE_FAILED`.
   * `'bigint'` reads each integer beyond 2^53 − 1 as a bigint, and writes a bigint as a JSON number. `'round'` uses the nearest number.
   * Numbers with a fraction or an exponent are always rounded. Default: `'refuse'`.
   */
  readonly largeIntegers?: 'refuse' | 'bigint' | 'round' | undefined
}

export interface RegistryCodecOptions {
  /**
   * The application's own schema, which `send` registers if it is new. It cannot have references. A reader with it gets Avro's defaults
   * for missing fields, but no aliases, and accepts JSON that matches several branches of a `oneOf`. Default: the subject's latest version
   * at the first `send`.
   */
  readonly schema?: string | object | undefined
  /**
   * It can name a context of Confluent's registry, as in `:.eu:orders-value`. A reader looks ids up in the subject's context.
   * Default: the topic's name with `-key` or `-value`. For a dead letter, the name of its original topic.
   */
  readonly subject?: string | undefined
}

/** A topic with the codecs of its records. `topic()` creates it. */
export interface Topic<Name extends string = string, KeyIn = never, KeyOut = unknown, ValueIn = never, ValueOut = unknown> {
  readonly name: Name
  readonly key: Codec<KeyIn, KeyOut>
  readonly value: Codec<ValueIn, ValueOut>
  /** Whether a value may be null. */
  readonly tombstones: boolean
}

export type TopicRef = string | Topic

/** The argument of `send` for a topic. */
export type RecordFor<T> = T extends Topic<string, infer Key, unknown, infer Value> ? OutgoingRecord<Key, Value> : OutgoingRecord

/** The argument of a handler. For several topics it is a union, which a comparison of `record.topic` narrows. */
export type RecordOf<T> = T extends string
  ? IncomingRecord<T>
  : T extends Topic<infer Name, never, infer Key, never, infer Value>
    ? IncomingRecord<Name, Key, Value>
    : T extends RegExp
      ? IncomingRecord
      : never

/** The part of https://standardschema.dev that the client uses. Zod, Valibot and ArkType implement it. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => StandardResult<Output> | Promise<StandardResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

export type StandardResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | {
      readonly issues: readonly {
        readonly message: string
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
      }[]
    }

/** @inline */
interface JobAttempt extends TopicPartition {
  readonly group: string
  readonly offset: number
  readonly attempt: number
}

/** The messages of the diagnostics channel `odradek:client` also have a `clientId`. Later releases add types. */
export type ClientEvent =
  /** A request failed, and is repeated. */
  | { readonly type: 'retry'; readonly error: ClientError }
  /** A broker delays further records, because the client exceeds its quota: `producer_byte_rate` or `request_percentage`. */
  | { readonly type: 'throttled'; readonly broker: number; readonly throttleMs: number }
  /** The bootstrap servers now lead to another cluster. `onError` gets `CLUSTER_CHANGED`. */
  | { readonly type: 'cluster-changed'; readonly clusterId: string | null }
  /** A member's partitions changed. */
  | { readonly type: 'assigned' | 'revoked' | 'lost'; readonly group: string; readonly partitions: readonly TopicPartition[] }
  /** Offsets were committed. */
  | { readonly type: 'committed'; readonly group: string; readonly offsets: readonly (TopicPartition & { readonly offset: number })[] }
  /** The group has no offset in this partition, so `from: 'end'` skips the records below `offset`, unless `onAssign` returns a start. */
  | (TopicPartition & { readonly type: 'started-at-end'; readonly group: string; readonly offset: number })
  /** A handler threw. */
  | (TopicPartition & { readonly type: 'handler-failed'; readonly offset: number; readonly attempt: number; readonly error: unknown })
  /** A record was moved to the dead-letter topic. */
  | (TopicPartition & { readonly type: 'dead-letter'; readonly offset: number; readonly deadLetterTopic: string })
  /** No broker delivers a job again whose completion or rejection is `confirmed`. Otherwise it may run again. */
  | (JobAttempt & { readonly type: 'job-settled'; readonly outcome: JobOutcome; readonly confirmed: boolean })
  /** The lock of a running job was lost. Its signal has aborted, and its result does not count. */
  | (JobAttempt & { readonly type: 'job-lost'; readonly error: ClientError })
  /** A worker lacks a feature or a right. `onError` gets the error too. */
  | { readonly type: 'warning'; readonly error: ClientError }
  /** The consumer's position is no longer in the log, and has moved. */
  | (TopicPartition & {
      readonly type: 'position-reset'
      readonly reason: 'truncated' | 'recreated' | 'deleted'
      readonly from: number
      readonly to: number
    })

/** The messages of the client's tracing channels, by the name for `tracingChannel()`. Every call ends with the event `asyncEnd`. */
export interface TracedCalls {
  'odradek:send': TracedSend
  'odradek:handler': TracedHandler
  'odradek:job': TracedHandler
  'odradek:transaction': TracedTransaction
  /** An attempt that failed in a codec, before its handler. The keys and values of `records` are bytes. */
  'odradek:decode-failure': TracedHandler
  /** A consumer writes `count` records: a dead letter, or a buffered `send`, which it repeats after an aborted transaction. */
  'odradek:write': TracedCall & { readonly topic: string; readonly count: number }
}

/** All events of one call get the same object. */
export interface TracedCall {
  readonly clientId: string
  /** The client's first bootstrap server. */
  readonly server?: { readonly host: string; readonly port: number } | undefined
  /** Performs the call. A subscriber of `start` may replace it with a wrapper that calls it once, synchronously, and returns its result. */
  run: () => unknown
  /** Set when the call has succeeded. */
  readonly result?: unknown
  /** Set when the call has failed. */
  readonly error?: unknown
}

/** A call of `send`: of the client, of a transaction or of a handler. */
export interface TracedSend extends TracedCall {
  readonly topic: string
  /** The application's records, before they are checked and encoded. */
  readonly records: readonly unknown[]
  /** Whether the application passed an array. */
  readonly isBatch: boolean
  /** With `exactlyOnce`, the call only buffers the records. If its handler succeeds, `odradek:write` follows. */
  readonly isBuffered: boolean
  /** Returns the headers to store for each record. A subscriber of `start` may replace it with a wrapper. */
  mapHeaders: (headers: IncomingRecord['rawHeaders']) => IncomingRecord['rawHeaders']
}

/** One attempt of a consumer's or a worker's handler. */
export interface TracedHandler extends TracedCall {
  readonly group: string | undefined
  /** The decoded records, all of one partition. */
  readonly records: readonly IncomingRecord<string, unknown, unknown>[]
  /** Whether the handler is that of `consumeBatches`. */
  readonly isBatch: boolean
  /** Counts from 1. */
  readonly attempt: number
  /** Aborts when the handler's result no longer counts. */
  readonly signal: AbortSignal
}

/** A call of `client.transaction`, including its commit or abort. */
export interface TracedTransaction extends TracedCall {
  /** The option `id`. */
  readonly id: string | undefined
}
