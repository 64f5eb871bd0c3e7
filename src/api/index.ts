// The public API of `odradek`. The declarations of this file are published alone, so its types must not refer to other files.
/// <reference types="node" preserve="true" />
import { OdradekError as ErrorClass } from '../base/odradek-error.ts'
import { checkNodeVersion } from '../node/system/check-node-version.ts'

/**
 * Starts a durable node in a child process, and resolves when it serves clients. The node shuts down when this process ends. Without
 * `process.roles` or `zookeeper.connect`, it is a cluster of one node on 127.0.0.1:9092, and only `log.dirs` is required. That node
 * gets a listener `CONTROLLER` on a free loopback port; with TLS or SASL, name it in `listener.security.protocol.map`. A start waits up to
 * 20 s for the lock of a directory.
 *
 * @example
 * await using node = await startNode({ 'log.dirs': './data' })
 * const kafka = new Kafka({ brokers: node.bootstrapServers })
 */
export async function startNode(properties: Properties, options?: NodeOptions): Promise<RunningNode> {
  checkNodeVersion()
  return (await import('./node.ts')).spawnNode(properties, options, import.meta.url)
}

/**
 * Connects to a cluster. Rejects at once if no bootstrap server accepts the connection and the login.
 *
 * @example
 * await using admin = await connectAdmin({ bootstrapServers: '127.0.0.1:9092' })
 * const { lag } = await admin.describeGroup('billing')
 */
export async function connectAdmin(options: AdminOptions): Promise<Admin> {
  checkNodeVersion()
  return (await import('./admin.ts')).openAdmin(options)
}

/**
 * Milliseconds, or text with a unit, such as `'30s'` or `'7d'`. A timeout is at most 24 days, and a setting of a queue at most 3,650 days.
 */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd' | 'w'}`

/** Kafka configuration by key, such as `{ 'retention.ms': '7d' }`. */
export type Properties = Readonly<Record<string, string | number | boolean>>

/** Compare `code`, which is stable. Messages may change. */
export interface OdradekError extends Error {
  /**
   * Kafka's error name, such as `TOPIC_ALREADY_EXISTS`, or a local cause. Any call can have `INVALID_ARGUMENT`, `INVALID_CONFIG` or
   * `CANCELLED`. A node has `DIRECTORY_UNAVAILABLE`, `PORT_UNAVAILABLE` or `NODE_FAILED`. A connection has `UNREACHABLE`, `WRONG_PROTOCOL`
   * or `AUTHENTICATION_FAILED`. The retry of a queue has `TRANSACTION_TIMED_OUT` if it is too slow, and `TRANSACTIONAL_ID_TAKEN` if other
   * retries keep taking over.
   */
  readonly code: string
}

/** `instanceof` matches the errors of `odradek` and of `odradek/testing`, whether imported or required. */
export const OdradekError: new (code: string, message: string) => OdradekError = ErrorClass

export interface NodeOptions {
  /**
   * The id with which empty directories are formatted. A new KRaft node with `process.roles` requires it. `odradek storage random-uuid`
   * prints one. A single node generates its own.
   */
  readonly clusterId?: string | undefined
  /**
   * Receives the node's log from level `info` up. Entries below `error` are dropped while a blocked event loop lets the log back up.
   * Default: warnings and errors go to standard error.
   */
  readonly onLog?: ((entry: LogEntry) => void) | undefined
  /** Cancels the start, which may be waiting for other nodes. It has no effect on a started node. */
  readonly signal?: AbortSignal | undefined
}

export interface LogEntry {
  readonly level: 'info' | 'warn' | 'error'
  /** A stable id, such as `broker-ready`. */
  readonly event: string
  /** May contain unescaped text from clients. */
  readonly message: string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

/** Like a listening server, a node keeps this process alive until it stops. */
export interface RunningNode {
  readonly nodeId: number
  /** The id of the node's process. */
  readonly pid: number
  /** The `host:port` of the first advertised listener. Empty for a node that is only a controller. */
  readonly bootstrapServers: string[]
  /** The port of `odradek.http.listener`, or null without that property. It serves the console and metrics. */
  readonly httpPort: number | null
  /** The URL of `odradek.schema.registry.listener`, or null without that property. */
  readonly schemaRegistryUrl: string | null
  /**
   * Resolves when the node has ended: with null after a clean shutdown, otherwise with the failure. Never rejects. A failed node is not
   * restarted: call `startNode` again.
   */
  readonly exited: Promise<OdradekError | null>
  /**
   * Performs a controlled shutdown, and resolves when the ports and directories are free. Rejects if the node has failed. Kills the node
   * after 30 s without progress.
   */
  stop(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** A bearer token, optionally with SASL extensions such as Confluent Cloud's `logicalCluster`. */
export type OAuthToken = string | { readonly token: string; readonly extensions?: Readonly<Record<string, string>> | undefined }

export interface AdminOptions {
  /** `host:port` addresses, as an array or separated by commas. Default: `bootstrap.servers` in `configFile`. */
  readonly bootstrapServers?: string | readonly string[] | undefined
  /**
   * The `security.protocol`, `ssl.*` and `sasl.*` properties of a Java or librdkafka client. It must include `security.protocol`.
   * A process warning names the keys that have no effect. Default: plaintext.
   */
  readonly config?: Properties | undefined
  /** Reads the properties from a file, as `--command-config` does. It excludes `config`. */
  readonly configFile?: string | undefined
  /** Returns the token for each OAUTHBEARER login and re-authentication. Requires the `security.protocol` SASL_SSL or SASL_PLAINTEXT. */
  readonly oauthToken?: (() => OAuthToken | Promise<OAuthToken>) | undefined
  /** Cancels `connectAdmin`, and later closes the connections. */
  readonly signal?: AbortSignal | undefined
  /** The time for one request, including its retries. Default: 30 s. */
  readonly timeoutMs?: Duration | undefined
}

/** With these options, even if they are empty, a method returns the count of the records that it destroys. */
export interface LossOptions {
  /** Counts the records, and changes nothing. Default: false. */
  readonly dryRun?: boolean | undefined
  /**
   * The `bound` of a dry run, which limits the change to the records that it counted. A purge or a discard leaves later jobs. The other
   * methods reject with `POLICY_VIOLATION` if the count has risen. Default: no limit.
   */
  readonly bound?: string | undefined
}

export interface RecordLoss {
  /** An upper bound, from the offsets. It omits `uncounted`. */
  readonly records: number
  /** Further records that stay for now, but expire sooner than before. */
  readonly laterRecords: number
  /** The partitions that may lose records but cannot be counted, such as offline ones. */
  readonly uncounted: readonly string[]
  readonly topics: readonly { readonly topic: string; readonly records: number }[]
  /** The topics that lose records now, later or in an unknown amount. Null if some of the records belong to no known topic. */
  readonly affectedTopics: readonly string[] | null
  readonly message: string
  /** Only from a dry run with {@link LossOptions}. Pass it to the real call. */
  readonly bound?: string
}

/** The operations of the command line. They reject with an {@link OdradekError}. */
export interface Admin {
  /** The cluster's problems and warnings, with counts of brokers and partitions. */
  health(): Promise<Health>

  /**
   * Makes topics, queues, users, ACLs, quotas and cluster-wide settings match a resource file, as `odradek apply -f` does. It takes the
   * path of a file or a directory, a file's content as an object, or a list of them. It is safe to repeat, and deletes no unlisted resource.
   */
  apply(resources: string | object | readonly (string | object)[], options?: ApplyOptions): Promise<ApplyResult>
  /** The cluster's resources in the form that `apply` takes, without passwords. The warnings name the omitted parts. */
  exportResources(): Promise<{ readonly resources: Readonly<Record<string, unknown>>; readonly warnings: readonly string[] }>

  /** Ordered by name. Includes internal topics. */
  listTopics(): Promise<TopicSummary[]>
  /** The topic's settings, leaders, ISRs, offsets and sizes. */
  describeTopic(name: string): Promise<TopicDescription>
  createTopic(name: string, options?: TopicOptions): Promise<void>
  /** Raises the number of partitions to `count`. */
  createPartitions(name: string, count: number): Promise<void>
  /** Changes only the given keys. Null restores a key's default. With options, it counts the records that the change deletes. */
  alterTopicConfig(
    name: string,
    changes: Readonly<Record<string, string | number | boolean | null>>,
    options: LossOptions,
  ): Promise<RecordLoss>
  alterTopicConfig(name: string, changes: Readonly<Record<string, string | number | boolean | null>>): Promise<void>
  /** Deletes a topic without a confirmation. With options, it counts the records. */
  deleteTopic(name: string, options: LossOptions): Promise<RecordLoss>
  deleteTopic(name: string): Promise<void>

  /** Ordered by id. Without Describe on the cluster, only the groups that the user may describe. */
  listGroups(): Promise<GroupSummary[]>
  /** The group's members, its total lag, and the lag of each partition in records and seconds. */
  describeGroup(groupId: string): Promise<GroupDescription>
  /** Moves the committed offsets of a group that has no members. */
  resetOffsets(groupId: string, options: ResetOptions): Promise<readonly OffsetChange[]>
  /** Deletes a group's offsets in a topic that no member reads. */
  deleteOffsets(groupId: string, topic: string): Promise<void>
  /** Deletes a group without a confirmation. */
  deleteGroup(groupId: string): Promise<void>

  /** Ordered by name. */
  listQueues(): Promise<QueueSummary[]>
  /** The counts of the queue's jobs, and its settings. */
  describeQueue(name: string): Promise<QueueDescription>
  /**
   * Creates a topic, a share group and a dead-letter topic. It is safe to repeat, and rejects if they exist with other settings. It adopts
   * a plain topic that has no settings of its own and no reading group. The timer topic for delayed jobs is created on first use.
   */
  createQueue(name: string, options?: QueueOptions): Promise<CreatedQueue>
  /** Returns a page of the jobs in one state, by partition and offset. */
  listJobs(name: string, options?: JobListOptions): Promise<JobPage>
  /** Returns a page of dead jobs with their errors, in the order of the dead-letter topic. */
  listDeadJobs(name: string, options?: DeadJobOptions): Promise<DeadJobPage>
  /** Deletes dead jobs without a confirmation. `records` in the result counts them. */
  discardDeadJobs(name: string, selection: DeadJobSelection, options?: LossOptions): Promise<RecordLoss>
  /** Sends each selected dead job to the queue again, once. The others stay dead. */
  retryQueue(name: string, selection: DeadJobSelection): Promise<RetriedQueue>
  /** Sends each dead job to the queue again, once. It is safe to repeat after an error. */
  retryQueue(name: string): Promise<RetriedQueue>
  /** Runs the jobs that wait in a back-off now. Each uses its next attempt. `retrying` counts them, or is null if a broker cannot. */
  retryNow(name: string): Promise<{ readonly retrying: number | null; readonly warnings: readonly string[] }>
  /** Stops the delivery of jobs to all workers. Sending and running jobs continue. `changed` is false if the queue was paused. */
  pauseQueue(name: string): Promise<{ changed: boolean }>
  /** `changed` is false if the queue was not paused. */
  resumeQueue(name: string): Promise<{ changed: boolean }>
  /** Deletes all waiting and delayed jobs, and counts the unfinished ones. Dead jobs stay. It takes about 6 s while workers run. */
  purgeQueue(name: string, options?: LossOptions): Promise<RecordLoss>
  /** Deletes a queue that has no workers, with all its jobs. */
  deleteQueue(name: string, options?: LossOptions): Promise<RecordLoss>

  /** Moves leadership off a broker; check `safe` before stopping it. `hold` keeps leadership off it, through restarts, until `undrain`. */
  drain(brokerId: number, options?: { readonly hold?: boolean | undefined }): Promise<DrainResult>
  /** Ends a hold, and gives the broker back the leadership of the partitions in which it is in sync. */
  undrain(brokerId: number): Promise<{ readonly leadersElected: number }>

  /** Closes the connections. Pending and later calls reject with `CANCELLED`; a drain first completes a leadership transfer. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

export interface Health {
  readonly healthy: boolean
  readonly clusterId: string
  readonly brokers: Readonly<Record<'up' | 'fenced' | 'unreachable', number>>
  readonly partitions: Readonly<
    Record<'total' | 'offline' | 'underMinIsr' | 'underReplicated' | 'nonPreferredLeader' | 'reassigning', number>
  >
  readonly problems: readonly Problem[]
  /** Conditions that need attention, but leave the cluster healthy. */
  readonly warnings: readonly Problem[]
}

export interface Problem {
  /** Such as `under-min-isr`. Later releases add kinds. */
  readonly kind: string
  readonly message: string
  readonly nodes: readonly number[]
  /** As `topic-0`. */
  readonly partitions: readonly string[]
}

export interface TopicOptions {
  /** Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /** Default: `default.replication.factor`. */
  readonly replicationFactor?: number | undefined
  /** Topic configuration, such as `{ 'retention.ms': '7d' }`. */
  readonly config?: Properties | undefined
  /** Leaves an existing topic unchanged, instead of rejecting with `TOPIC_ALREADY_EXISTS`. */
  readonly ifNotExists?: boolean | undefined
}

export interface TopicSummary {
  readonly name: string
  /** Only for a timer topic or a dead-letter topic that serves one queue: the queue's name. */
  readonly queue?: string
  readonly isInternal: boolean
  readonly partitions: number
  readonly replicationFactor: number
  readonly offlinePartitions: number
  readonly underReplicatedPartitions: number
}

export interface TopicDescription {
  readonly name: string
  readonly id: string
  readonly isInternal: boolean
  readonly replicationFactor: number
  /** The topic's own settings. Null if the user may not describe them. */
  readonly config: Readonly<Record<string, string | null>> | null
  readonly partitions: readonly PartitionDescription[]
}

/** The offsets and the size are null if the leader does not respond, or if the user may not read them. */
export interface PartitionDescription {
  readonly partition: number
  readonly leader: number | null
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly startOffset: number | null
  readonly endOffset: number | null
  readonly sizeBytes: number | null
}

export interface GroupSummary {
  readonly groupId: string
  /** Only in a list, for a group that moves the delayed or dead jobs of a queue: the queue's name. */
  readonly queue?: string
  /** `classic`, `consumer`, `share` or `streams`. */
  readonly type: string
  /** Such as `Stable` or `Empty`. */
  readonly state: string
}

export interface GroupDescription extends GroupSummary {
  readonly members: readonly GroupMember[]
  /** In records, summed over the partitions whose lag is known. */
  readonly lag: number
  /** The part of `lag` in partitions without a committed offset. An upper bound, because a consumer may have started at the end. */
  readonly uncommittedLag: number
  /** The number of partitions that `lag` leaves out. */
  readonly unknownLagPartitions: number
  /** The number of partitions whose `progress` is `'blocked'`. */
  readonly blockedPartitions: number
  /** The number of partitions whose `progress` is `'stopped'`. */
  readonly stoppedPartitions: number
  readonly partitions: readonly PartitionLag[]
}

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export interface PartitionLag {
  readonly topic: string
  readonly partition: number
  /** In a share group, the start offset. */
  readonly committedOffset: number | null
  /** Null if the leader does not respond. */
  readonly endOffset: number | null
  /** Counts from the log start if nothing is committed. Null without an end offset, or without a share group's start offset. */
  readonly lag: number | null
  /** The age of the next record to consume. Null if that record cannot be read. */
  readonly lagSeconds: number | null
  /** The offset of that record. Null without lag. */
  readonly nextOffset: number | null
  /** After that record has waited at least 45 s for a commit: `'blocked'`, or `'stopped'` if no member reads the topic. Null if unknown. */
  readonly progress: 'ok' | 'blocked' | 'stopped' | null
  /** How long the coordinator has observed that record without a new commit. */
  readonly waitingSeconds: number | null
  /** The offsets after the commit that were deleted before the group read them. */
  readonly deletedOffsets: number
}

export interface ResetOptions {
  /**
   * An offset, a Date, or text as for `odradek group reset --to`: `'start'`, `'end'`, `'15m'`. The result is limited to each log. A number
   * is an offset, never a time.
   */
  readonly to: string | number | Date
  /** Default: the partitions that have a committed offset. */
  readonly topics?: readonly string[] | undefined
  /** Returns the changes without applying them. */
  readonly dryRun?: boolean | undefined
  /** The result of a dry run. No offset goes beyond its `newOffset`, and no other partition changes. */
  readonly bound?: readonly OffsetChange[] | undefined
}

export interface OffsetChange {
  readonly topic: string
  readonly partition: number
  readonly committedOffset: number | null
  readonly newOffset: number
}

export interface QueueOptions {
  /**
   * The deliveries of a job before it is dead: from 2 to 10, or up to 25 if the brokers raise `group.share.max.delivery.count.limit`.
   * Default: 10, or the upper limit if that is lower.
   */
  readonly attempts?: number | undefined
  /** The pause before the second attempt. It doubles with each attempt, up to `maxBackoff`. Default: 30 s. */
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
  /** Default: `default.replication.factor`. */
  readonly replicationFactor?: number | undefined
}

export interface CreatedQueue {
  readonly name: string
  readonly deadLetterTopic: string
  /** The topic in which delayed jobs wait. Null if single jobs cannot be delayed. */
  readonly timerTopic: string | null
  /** False if the queue existed with all its parts. */
  readonly created: boolean
  /** Present if the queue adopts an existing topic, or may inherit the delayed jobs of an earlier queue. */
  readonly warning?: string
  /** The settings that the cluster does not support, such as the back-off on Kafka. */
  readonly missing: readonly { readonly setting: string; readonly message: string }[]
}

/** A number is null if a broker does not respond, or if it cannot report that number. */
export interface QueueSummary {
  readonly name: string
  readonly deadLetterTopic: string
  /** Null if single jobs cannot be delayed, or if the user may not describe that topic and its configuration. */
  readonly timerTopic: string | null
  /** The timer topic does not exist yet. Brokers create it when a job first has to wait there. */
  readonly isTimerTopicPending: boolean
  readonly paused: boolean
  readonly partitions: number
  readonly waiting: number | null
  /** In a back-off, or within their own delay or the queue's. */
  readonly delayed: number | null
  readonly running: number | null
  readonly dead: number | null
  /** The part of `delayed` that is in the back-off after a failed attempt. */
  readonly retrying: number | null
  /** The jobs that have succeeded, since the queue's creation or the last reset of its group's offsets. */
  readonly completed: number | null
  /** The attempts that have failed in that time. */
  readonly failed: number | null
  /** The failed fraction of the last five minutes' attempts, from 0 to 1. Also null without attempts. */
  readonly failureRate: number | null
  /** A partition's leader changed in the last five minutes, so `failureRate` and `recentErrors` may omit recent failures. */
  readonly hasUnseenFailures: boolean
  /** Up to five distinct errors, the latest first. Also null without Read on the queue's topic. */
  readonly recentErrors: readonly QueueError[] | null
  /** Failed for good, but not yet in the dead-letter topic. */
  readonly archiving: number | null
  /** Unfinished jobs that retention or a deletion of records has removed. */
  readonly lost: number | null
  /** If false, `waiting` and `delayed` are upper bounds. */
  readonly isExact: boolean
  /** The age of the oldest unfinished job. Also null without such a job. */
  readonly oldestAgeMs: number | null
  readonly workers: number | null
  /** The waiting jobs that are behind an open transaction. */
  readonly blocked: number | null
  /** The partitions that deliver no new jobs. */
  readonly stalls: readonly {
    /** Of the timer topic, if the reason is `timers-overdue`. */
    readonly partition: number
    readonly reason: 'incomplete-records' | 'record-locks' | 'open-transaction' | 'state-writes' | 'timers-overdue'
    /** The producer of the open transaction. */
    readonly producerId: number | null
    readonly transactionalId: string | null
    /** The cause and the remedy. */
    readonly message: string
  }[]
}

/** The failed attempts with one error message. */
export interface QueueError {
  /** The first 256 bytes. */
  readonly message: string
  readonly stack: string | null
  /** A lower bound, because leaders keep only their latest errors. */
  readonly count: number
  /** In epoch milliseconds. */
  readonly lastAt: number
  /** With `partition` and `offset`, the record of the latest such job. It is in the queue's topic or the timer topic. */
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface QueueDescription extends QueueSummary {
  readonly settings: Readonly<
    Record<'attempts' | 'backoffMs' | 'maxBackoffMs' | 'delayMs' | 'lockDurationMs' | 'keepFinishedMs', number | null>
  >
  /** The limit for all workers together. Null if the queue has none. */
  readonly rateLimit: { readonly max: number; readonly perMs: number } | null
  /** The workers. Empty if their coordinator does not respond. */
  readonly members: readonly { readonly memberId: string; readonly clientId: string; readonly host: string }[]
  /**
   * Counters from which to compute rates. They leave out markers and the copies of retried jobs, which `excluded` counts. If it falls, a
   * leader has changed, and the counters jump.
   */
  readonly totals: { readonly added: number; readonly finished: number; readonly excluded: number } | null
}

/**
 * `match` is a case-sensitive part of the error message, key or value, as stored or as the cluster's registry decodes it.
 * An unknown id fails the call before any change.
 */
export type DeadJobSelection = { readonly ids: readonly string[] } | { readonly match: string } | 'all'

export interface JobListOptions {
  /** A retrying job waits after a failed attempt. Default: `'waiting'`. */
  readonly state?: 'waiting' | 'delayed' | 'running' | 'retrying' | 'dead'
  /** Only the jobs whose error message, key or value contains this text. */
  readonly match?: string
  /** The most jobs in a page. Default: 100. A page also ends at 16 MiB. */
  readonly limit?: number
  /** From the previous page. */
  readonly cursor?: string | null
  /** Returns JSON text for the keys and values that name a schema of the cluster's registry. Default: true. */
  readonly decode?: boolean
}

export interface JobPage {
  readonly jobs: readonly ListedJob[]
  /** Null on the last page. A long search can return a cursor with few or no jobs. */
  readonly cursor: string | null
  /** The reasons why jobs may be missing, such as an offline partition. */
  readonly warnings: readonly string[]
}

export interface ListedJob extends Pick<DeadJob, 'key' | 'value' | 'headers'> {
  /** With `partition` and `offset`, the present place of the job's record. */
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Selects a dead job for a retry or a discard. Null in the other states. */
  readonly id: string | null
  /** When the job was sent, in milliseconds since the epoch. For a dead job, when it died. */
  readonly timestamp: number
  /** Includes a running attempt. */
  readonly attempts: number
  /** The end of the wait of a delayed or retrying job. */
  readonly dueAt: number | null
  /** The message of the last failed attempt, if it is known. */
  readonly error: string | null
  /** The worker that holds a running job, as CLIENT-ID@HOST. Null while it is disconnected. */
  readonly worker: string | null
}

export interface DeadJobOptions {
  /** Only these jobs. It excludes `match`. */
  readonly ids?: readonly string[]
  /** Only the jobs whose error message, key or value contains this text. */
  readonly match?: string
  /** The most jobs in a page. Default: 100. A page also ends at 16 MiB. */
  readonly limit?: number
  /** From the previous page. A compaction of the dead letters in between makes the list start again. */
  readonly cursor?: string | null
  /** Returns JSON text for the keys and values that name a schema of the cluster's registry. Default: false. */
  readonly decode?: boolean
}

export interface DeadJobPage {
  readonly jobs: readonly DeadJob[]
  /** Null on the last page. */
  readonly cursor: string | null
  /** Set if `match` may have missed jobs, because the schema registry is unavailable or denies access. */
  readonly warning?: string
}

export interface DeadJob {
  /** Stays the same while the job is dead. */
  readonly id: string
  /** Milliseconds since the epoch. */
  readonly diedAt: number
  readonly attempts: number
  /** The message of the last error, or the broker's reason. */
  readonly error: string
  readonly stack: string | null
  /** Like the value and the headers, decoded as UTF-8. */
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
  /** The record in the dead-letter topic, which has the original bytes. A compaction of the dead letters changes its offset. */
  readonly deadLetter: { readonly partition: number; readonly offset: number }
}

export interface RetriedQueue {
  readonly name: string
  readonly deadLetterTopic: string
  readonly retried: number
  /** Dead letters of other groups or topics. They stay in the dead-letter topic. */
  readonly foreign: number
  /** Dead letters without a copy of their job. Each stays while the queue's topic has its job. */
  readonly withoutCopy: number
}

export interface ApplyOptions {
  /** Returns the changes without applying them. */
  readonly dryRun?: boolean | undefined
  /** The topics and queues that may lose records. Any other loss rejects with `POLICY_VIOLATION`. `true` accepts every loss of the plan. */
  readonly allowLoss?: readonly string[] | boolean | undefined
  /** Without it, a plan whose settings stop writes with `acks=all` rejects with `POLICY_VIOLATION`. */
  readonly allowDowntime?: boolean | undefined
  /** Also sets the passwords that cannot be compared with the present ones. */
  readonly resetPasswords?: boolean | undefined
  /** Reads, compares and sets no password. */
  readonly skipPasswords?: boolean | undefined
}

export interface ApplyResult {
  /** The cluster already matched if this and `drift` are empty. */
  readonly changes: readonly ResourceChange[]
  readonly warnings: readonly string[]
  /** The topics and queues that the resources do not mention. */
  readonly unlisted: readonly string[]
  /** The differences that the run cannot apply, and the declared values that it cannot compare. */
  readonly drift: readonly { readonly kind: string; readonly name: string; readonly reason: string; readonly remedy: string }[]
  /** The other principals with a password or ACLs, if the resources have `users` or `groups`. `acls` is for display. */
  readonly unlistedPrincipals: readonly { readonly principal: string; readonly hasPassword: boolean; readonly acls: readonly string[] }[]
  /** The other entities with quotas, if the resources have `quotas`. */
  readonly unlistedQuotas: readonly string[]
}

export interface ResourceChange {
  readonly action: 'create' | 'update' | 'delete'
  readonly kind: 'topic' | 'queue' | 'user' | 'acls' | 'quota' | 'cluster'
  readonly name: string
  /** For display. The wording may change. */
  readonly details: readonly string[]
  /** Null if the change deletes no records. */
  readonly loss: RecordLoss | null
}

export interface DrainResult {
  /** Whether the cluster stays available without this broker. */
  readonly safe: boolean
  readonly reasons: readonly Problem[]
  readonly leadersMoved: number
  readonly leadersLeft: number
}
