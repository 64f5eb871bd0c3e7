import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { Clock, Log, Timer } from '../../../base/ports.ts'
import { type Millis, NO_NODE } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { type ConnectionContext, noResponse, type RequestOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { partitionOfKey } from '../../metadata/partition-of-key.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { librdkafkaVersion } from './librdkafka-version.ts'

type TransactionHandlers = Pick<BrokerHandlers, 'addOffsetsToTxn' | 'endTxn'>
type Registration = Pick<BrokerImage, 'id' | 'epoch' | 'fenced'>

export interface LibrdkafkaReconnectDeps {
  readonly clock: Clock
  readonly log: Pick<Log, 'write'>
  hasCoordinator(groupId: string): boolean
}

interface Producer {
  readonly connection: ConnectionContext
  /** Set from a successful AddOffsetsToTxn until the transaction ends. */
  wait: { readonly request: RequestOf<'addOffsetsToTxn'>; readonly timer: Timer } | null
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
  const reconnect = new LibrdkafkaReconnect({
    ...ports,
    hasCoordinator(groupId) {
      const partitions = view.image.topics.byName(OFFSETS_TOPIC)?.partitions
      return (partitions?.[partitionOfKey(groupId, partitions.length)]?.leader ?? NO_NODE) !== NO_NODE
    },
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
 * (`rd_kafka_coord_req_fsm`). The transaction coordinator therefore closes the connection if no EndTxn follows. The transaction stays open.
 *
 * Listing fenced brokers in Metadata would also help, but every librdkafka client would then try to use them.
 */
export class LibrdkafkaReconnect {
  private readonly deps: LibrdkafkaReconnectDeps
  private readonly producers = new Map<ConnectionContext, Producer>()
  private liveBrokers: ReadonlySet<string> = new Set()
  private brokerLeftAt: Millis = -Infinity
  private closedConnections = 0

  constructor(deps: LibrdkafkaReconnectDeps) {
    this.deps = deps
  }

  wrap({ addOffsetsToTxn, endTxn }: TransactionHandlers): TransactionHandlers {
    return {
      addOffsetsToTxn: (request, context) => {
        const producer = this.producerOf(context.connection)
        if (producer === undefined) return addOffsetsToTxn(request, context)
        endWait(producer)
        return Promise.resolve(addOffsetsToTxn(request, context)).then((response) => {
          if (response !== noResponse && response.errorCode === ErrorCode.NONE) this.startWait(producer, request)
          return response
        })
      },
      endTxn: (request, context) => {
        const producer = this.producers.get(context.connection)
        if (producer !== undefined) endWait(producer)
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
      if (producer.wait !== null) this.startWait(producer, producer.wait.request)
    }
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.librdkafkaReconnects, this.closedConnections)
  }

  /** Undefined for other clients. */
  private producerOf(connection: ConnectionContext): Producer | undefined {
    const known = this.producers.get(connection)
    if (known !== undefined || librdkafkaVersion(connection) !== 'since-2.10') return known
    const producer: Producer = { connection, wait: null }
    this.producers.set(connection, producer)
    connection.onClose(() => {
      endWait(producer)
      this.producers.delete(connection)
    })
    return producer
  }

  private startWait(producer: Producer, request: RequestOf<'addOffsetsToTxn'>): void {
    endWait(producer)
    if (!producer.connection.isOpen) return
    const hadCoordinator = this.deps.hasCoordinator(request.groupId)
    const isAfterFailover = this.deps.clock.mono() - this.brokerLeftAt < cacheLifetimeMs
    const timer = this.deps.clock.after(isAfterFailover ? waitAfterFailoverMs : waitMaxMs, () => {
      // The client's lookup must succeed at any broker: its next connection is idle, so it cannot be recognized and closed again.
      if (hadCoordinator && this.deps.hasCoordinator(request.groupId)) this.disconnect(producer, request)
      else this.startWait(producer, request)
    })
    producer.wait = { request, timer }
  }

  private disconnect(producer: Producer, { transactionalId, groupId }: RequestOf<'addOffsetsToTxn'>): void {
    endWait(producer)
    this.closedConnections += 1
    const message = `Closing the connection of transactional id ${JSON.stringify(transactionalId)}, so that librdkafka finds the coordinator of group ${JSON.stringify(groupId)}`
    this.deps.log.write('debug', 'librdkafka-reconnect', message)
    producer.connection.disconnect()
  }
}

function endWait(producer: Producer): void {
  producer.wait?.timer.cancel()
  producer.wait = null
}
