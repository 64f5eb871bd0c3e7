import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { Clock, Log, Timer } from '../../../base/ports.ts'
import { type Millis, NO_NODE } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { type ConnectionContext, noResponse, type RequestOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { librdkafkaVersion } from './librdkafka-version.ts'

type TransactionHandlers = Pick<BrokerHandlers, 'addOffsetsToTxn' | 'addPartitionsToTxn' | 'txnOffsetCommit' | 'endTxn'>
type Registration = Pick<BrokerImage, 'id' | 'epoch' | 'fenced'>

export interface LibrdkafkaReconnectDeps {
  readonly clock: Clock
  readonly log: Pick<Log, 'write'>
  hasCoordinator(groupId: string): boolean
  /** The group's partition of `__consumer_offsets`. */
  partitionOf(groupId: string): number
}

interface Producer {
  readonly connection: ConnectionContext
  readonly transactionalId: string
  /** The group of the transaction's latest successful AddOffsetsToTxn. */
  groupId: string | null
  /** Runs while the group's offsets have not arrived. */
  timer: Timer | null
  /** The partitions of `__consumer_offsets` that this transaction has reached since a broker last stopped. Each is verified only once. */
  readonly reached: Set<number>
}

/**
 * librdkafka repeats a lookup at most once a second. The wait also outlasts a short pause of the group coordinator: a disconnected client
 * refreshes its metadata and retires the paused broker, which fails a transaction that has a request in flight there.
 */
export const waitAfterFailoverMs: Millis = 3_000
/** The client also retires brokers for reasons that this broker does not see, such as losing all its connections. */
export const waitMaxMs: Millis = 10_000
/** By default, librdkafka drops a cached coordinator that it has not used for this long (`metadata.max.age.ms`). */
export const cacheLifetimeMs: Millis = 900_000

/** Needed by librdkafka from 2.10.0 to at least 2.16.0, and by its bindings. */
export function librdkafkaReconnect({ ports, view }: WorkaroundContext): ClientWorkaround {
  const offsetsPartitions = () => view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? []
  const partitionOf = (groupId: string): number => partitionOfKey(groupId, offsetsPartitions().length)
  const reconnect = new LibrdkafkaReconnect({
    ...ports,
    partitionOf,
    hasCoordinator: (groupId) => (offsetsPartitions()[partitionOf(groupId)]?.leader ?? NO_NODE) !== NO_NODE,
  })
  const update = (): void => reconnect.onBrokers([...view.image.brokers.all()])
  return {
    wrap: (handlers) => reconnect.wrap(handlers),
    start() {
      update()
      view.subscribe(update)
    },
    collectMetrics: (writer) => reconnect.collectMetrics(writer),
  }
}

/**
 * Unblocks librdkafka's `send_offsets_to_transaction`. The client retires a broker that Metadata omits, but keeps it in its cache of group
 * coordinators. After AddOffsetsToTxn it waits for that broker, and repeats the lookup only when one of its connections opens or closes
 * (`rd_kafka_coord_req_fsm`). The transaction coordinator therefore closes the connection if the offsets do not arrive. The transaction
 * stays open. The offsets have arrived when this broker receives them, or when the group coordinator asks it to verify their partition.
 *
 * Listing fenced brokers in Metadata would also help, but every librdkafka client would then try to use them.
 */
export class LibrdkafkaReconnect {
  private readonly deps: LibrdkafkaReconnectDeps
  private readonly producers = new Map<string, Producer>()
  private liveBrokers: ReadonlySet<string> = new Set()
  private brokerLeftAt: Millis = -Infinity
  private closedConnections = 0

  constructor(deps: LibrdkafkaReconnectDeps) {
    this.deps = deps
  }

  wrap({ addOffsetsToTxn, addPartitionsToTxn, txnOffsetCommit, endTxn }: TransactionHandlers): TransactionHandlers {
    return {
      addOffsetsToTxn: (request, context) => {
        if (librdkafkaVersion(context.connection) !== 'since-2.10') return addOffsetsToTxn(request, context)
        return Promise.resolve(addOffsetsToTxn(request, context)).then((response) => {
          if (response !== noResponse && response.errorCode === ErrorCode.NONE) this.onOffsetsAdded(request, context.connection)
          return response
        })
      },
      addPartitionsToTxn: (request, context) => {
        for (const { transactionalId, topics } of request.transactions)
          for (const { name, partitions } of topics) if (name === OFFSETS_TOPIC) this.onReached(transactionalId, partitions)
        return addPartitionsToTxn(request, context)
      },
      txnOffsetCommit: (request, context) => {
        if (this.producers.has(request.transactionalId)) this.onReached(request.transactionalId, [this.deps.partitionOf(request.groupId)])
        return txnOffsetCommit(request, context)
      },
      endTxn: (request, context) => {
        const producer = this.producers.get(request.transactionalId)
        if (producer?.connection === context.connection) {
          endWait(producer)
          producer.groupId = null
          producer.reached.clear()
        }
        return endTxn(request, context)
      },
    }
  }

  /** Takes all registered brokers. */
  onBrokers(brokers: readonly Registration[]): void {
    const previous = [...this.liveBrokers]
    this.liveBrokers = new Set(brokers.filter((it) => !it.fenced).map((it) => `${it.id} ${it.epoch}`))
    if (previous.every((it) => this.liveBrokers.has(it))) return
    this.brokerLeftAt = this.deps.clock.mono()
    for (const producer of this.producers.values()) {
      // The group coordinator may have stopped before it responded. The client's retry would then block.
      producer.reached.clear()
      if (producer.groupId !== null) this.startWait(producer, producer.groupId)
    }
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.librdkafkaReconnects, this.closedConnections)
  }

  private onOffsetsAdded({ transactionalId, groupId }: RequestOf<'addOffsetsToTxn'>, connection: ConnectionContext): void {
    if (!connection.isOpen) return
    const producer = this.producerOf(transactionalId, connection)
    producer.groupId = groupId
    if (producer.reached.has(this.deps.partitionOf(groupId))) endWait(producer)
    else this.startWait(producer, groupId)
  }

  private onReached(transactionalId: string, partitions: readonly number[]): void {
    const producer = this.producers.get(transactionalId)
    if (producer === undefined || producer.groupId === null) return
    const partition = this.deps.partitionOf(producer.groupId)
    if (!partitions.includes(partition)) return
    producer.reached.add(partition)
    endWait(producer)
  }

  private producerOf(transactionalId: string, connection: ConnectionContext): Producer {
    const known = this.producers.get(transactionalId)
    if (known?.connection === connection) return known
    if (known !== undefined) endWait(known)
    const producer: Producer = { connection, transactionalId, groupId: null, timer: null, reached: new Set() }
    this.producers.set(transactionalId, producer)
    connection.onClose(() => {
      endWait(producer)
      if (this.producers.get(transactionalId) === producer) this.producers.delete(transactionalId)
    })
    return producer
  }

  private startWait(producer: Producer, groupId: string): void {
    endWait(producer)
    if (!producer.connection.isOpen) return
    const hadCoordinator = this.deps.hasCoordinator(groupId)
    const isAfterFailover = this.deps.clock.mono() - this.brokerLeftAt < cacheLifetimeMs
    producer.timer = this.deps.clock.after(isAfterFailover ? waitAfterFailoverMs : waitMaxMs, () => {
      // The client's lookup must succeed at any broker: its next connection is idle, so it cannot be recognized and closed again.
      if (hadCoordinator && this.deps.hasCoordinator(groupId)) this.disconnect(producer, groupId)
      else this.startWait(producer, groupId)
    })
  }

  private disconnect(producer: Producer, groupId: string): void {
    endWait(producer)
    producer.groupId = null
    this.closedConnections += 1
    const message = `Closing the connection of transactional id ${JSON.stringify(producer.transactionalId)}, so that librdkafka finds the coordinator of group ${JSON.stringify(groupId)}`
    this.deps.log.write('debug', 'librdkafka-reconnect', message)
    producer.connection.disconnect()
  }
}

function endWait(producer: Producer): void {
  producer.timer?.cancel()
  producer.timer = null
}
