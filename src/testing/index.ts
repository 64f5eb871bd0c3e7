// The public API of `odradek/testing`. The declarations of this file are published alone, so its types must not refer to other files.
/// <reference types="node" preserve="true" />
import type { Buffer } from 'node:buffer'
import { openCluster } from './facade/cluster.ts'

/**
 * Starts a cluster in a worker thread of this process, on free loopback ports. Resolves when all brokers, the given topics and the group
 * coordinator are ready. A cluster keeps the process alive only while a call is pending.
 *
 * @example
 * await using cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 3 } } })
 * const kafka = new Kafka({ brokers: cluster.bootstrapServers })
 * await cluster.broker(await cluster.leaderOf('orders', 0)).kill()
 */
export function startCluster(options?: ClusterOptions): Promise<Cluster> {
  return openCluster(options, import.meta.url)
}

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
  /** Stores the data in this directory, which `stop()` keeps. Default: the data is in memory. */
  readonly dataDir?: string | undefined
  /** Server configuration for every node. */
  readonly config?: Config | undefined
  /** Writes log lines of this level and above to standard error. Default: no output. */
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error' | undefined
  /** Topics to create, by name. A topic that already exists in `dataDir` is left unchanged. */
  readonly topics?: Readonly<Record<string, TopicOptions>> | undefined
}

export interface TopicOptions {
  /** Default: `num.partitions`. */
  readonly partitions?: number | undefined
  /** Default: `default.replication.factor`. */
  readonly replicationFactor?: number | undefined
  /** Topic configuration. */
  readonly config?: Config | undefined
}

export interface WaitOptions {
  /** The time until the call rejects with `TIMEOUT`. Neither fake timers nor `advanceClock` affect it. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** A running cluster. Its methods fail with a {@link ClusterError}. */
export interface Cluster {
  /** The `host:port` of every broker, for a client's configuration. */
  readonly bootstrapServers: string[]
  readonly brokerIds: number[]
  readonly clusterId: string
  readonly events: ClusterEvents

  /** Throws `UNKNOWN_BROKER` if there is no broker with this id. */
  broker(id: number): Broker

  /** Resolves when every partition has a leader that serves requests and that all reachable brokers know. */
  createTopic(name: string, options?: TopicOptions): Promise<void>
  /** The controller's current view of the topic. Does not wait for a failover. */
  describeTopic(name: string): Promise<TopicDescription>
  /** The id of the partition's leader. Waits for a leader that serves requests, so after a fault it returns the new leader. */
  leaderOf(topic: string, partition: number): Promise<number>
  /** All records below the high watermark, ordered by partition and then by offset. Injected failures do not affect this call. */
  records(topic: string, options?: { readonly partition?: number | undefined }): Promise<TopicRecord[]>

  /** Like `leaderOf`, but also waits until the leader is a broker other than `not`. */
  waitForLeader(topic: string, partition: number, options?: WaitOptions & { readonly not?: number | undefined }): Promise<number>
  /** Waits until the ISR has exactly `size` members and all reachable brokers know it. Resolves with the members. */
  waitForIsr(topic: string, partition: number, size: number, options?: WaitOptions): Promise<number[]>
  /**
   * Waits until the group has committed `offset` or a higher offset, and resolves with the committed offset. A consumer commits the offset
   * of the next record to read: 10 after the records 0 to 9.
   */
  waitForCommittedOffset(group: string, topic: string, partition: number, offset: number, options?: WaitOptions): Promise<number>

  /** Moves the clock of all nodes forward, for retention and expiry. The clocks of clients do not move. */
  advanceClock(ms: number): Promise<void>
  /** Undoes all faults. Resolves when every partition has a leader and a full ISR. */
  heal(options?: WaitOptions): Promise<void>
  /**
   * Stops all nodes and the worker thread, and rejects pending calls with `CLUSTER_STOPPED`. Idempotent. If a node has failed, it still
   * releases everything, and then rejects with `CLUSTER_FAILED`.
   */
  stop(): Promise<void>
  /** Calls `stop()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** One broker. A fault is in effect when its promise resolves; the rest of the cluster may detect it later. */
export interface Broker {
  readonly id: number
  /** `host:port`. It stays the same after a restart. */
  readonly address: string
  /** Crashes the broker, like SIGKILL. */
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
  /** Delays everything that the broker sends to clients and other brokers. 0 removes the latency. */
  setLatency(ms: number): Promise<void>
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

export interface TopicRecord {
  topic: string
  partition: number
  offset: number
  /** Milliseconds since 1970. */
  timestamp: number
  key: Buffer | null
  value: Buffer | null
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
 * The changes since `startCluster` resolved, except those of internal topics. The history holds the latest 10,000 events and stays readable
 * after `stop()`. `for await` yields every event from the start of the loop until `stop()`.
 */
export interface ClusterEvents extends AsyncIterable<ClusterEvent> {
  /** The history, oldest first. */
  all<Type extends ClusterEventType = ClusterEventType>(type?: Type): ClusterEvent<Type>[]
  last<Type extends ClusterEventType>(type: Type): ClusterEvent<Type> | undefined
  /** The first event of this type after the call. Call it before the action that causes the event, and await it afterwards. */
  next<Type extends ClusterEventType>(type: Type, options?: WaitOptions): Promise<ClusterEvent<Type>>
}

export type ClusterErrorCode =
  /** An option or argument has the wrong type or value. This includes the keys and values of `config`. */
  | 'INVALID_ARGUMENT'
  | 'UNKNOWN_BROKER'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'TOPIC_ALREADY_EXISTS'
  /** The call is not possible in the current state of the brokers. */
  | 'INVALID_STATE'
  /** The message includes the last state that the wait saw. */
  | 'TIMEOUT'
  /** The nodes could not start, for example because of a disk error. */
  | 'START_FAILED'
  | 'CLUSTER_STOPPED'
  /** A node or the worker thread failed by itself. `cause` holds the original error. */
  | 'CLUSTER_FAILED'

/** Compare `code`, which is stable. Messages may change. */
export interface ClusterError extends Error {
  readonly name: 'ClusterError'
  readonly code: ClusterErrorCode
  readonly cause?: unknown
}
