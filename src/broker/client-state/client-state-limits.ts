import { limiterPerKind } from '../../base/log-rate-limiter.ts'
import { clientStateFamilies } from '../../base/metrics/families/broker.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { type ClientState, clientStateLimit, clientStates } from '../../config/client-state-configs.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { ProducerBudget } from '../../log/producers/producer-budget.ts'
import { type Client, describeClient, NewProducers, quotedId } from './clients.ts'

const logIntervalMs: Millis = 60_000
/** For a broker that has no process of its own. */
const heapBytesDefault = 2 ** 31

const refusalTexts = {
  groups: { subject: 'new state for group', remedy: 'Reuse group ids and delete unused groups' },
  transactions: { subject: 'the new transactional id', remedy: 'Reuse transactional ids' },
}

/** The limits on the state that clients create on one broker, with their log lines and metrics (decision 0078). */
export class ClientStateLimits {
  readonly producers: ProducerBudget
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly view: { readonly config: ServerConfig }
  private readonly heapBytes: number
  private readonly newProducers = new NewProducers()
  private readonly limiterOf = limiterPerKind(logIntervalMs)
  private readonly refusals = { groups: 0, transactions: 0 }
  private evictions = 0

  constructor(ports: Pick<Ports, 'clock' | 'log'>, view: { readonly config: ServerConfig }, heapBytes = heapBytesDefault) {
    this.ports = ports
    this.view = view
    this.heapBytes = heapBytes
    this.producers = new ProducerBudget({
      entriesMax: () => this.limitOf('producers'),
      onEvicted: (partition, count) => this.onEvicted(partition, count),
    })
  }

  limitOf(state: ClientState): number {
    return clientStateLimit(this.view.config.clientState, state, this.heapBytes)
  }

  /** A leader partition has received a batch from a producer that it has no state for. */
  onNewProducer(producerId: number, client: Client): void {
    this.newProducers.add(producerId, client, this.ports.clock.mono())
  }

  /** Counts and logs a refused request. Returns the error message for the client. */
  refuse(state: keyof typeof refusalTexts, id: string, client: Client): string {
    const { clock, log } = this.ports
    const { subject, remedy } = refusalTexts[state]
    const message = `Refused ${subject} ${quotedId(id)} of ${describeClient(client)} because of ${this.settingOf(state)}. ${remedy}, or raise the limit.`
    this.refusals[state] += 1
    if (this.limiterOf(state).admit(clock.mono())) log.write('warn', 'client-state-refused', message)
    return message
  }

  /** `usage` is in the unit of each limit. */
  collectMetrics(writer: MetricWriter, usage: Readonly<Record<Exclude<ClientState, 'producers'>, number>>): void {
    const all = { ...usage, producers: this.producers.entries }
    for (const state of ['producers', 'groups', 'transactions', 'fetchSessions'] as const)
      writer.add(clientStateFamilies.usage, all[state] / this.limitOf(state), labels({ state }))
    for (const [state, count] of Object.entries(this.refusals)) writer.add(clientStateFamilies.refusals, count, labels({ state }))
    writer.add(clientStateFamilies.evictions, this.evictions)
  }

  private onEvicted(partition: string, count: number): void {
    const now = this.ports.clock.mono()
    this.evictions += count
    if (!this.limiterOf('producers').admit(now)) return
    const top = this.newProducers.topClient(now)
    const source =
      top === null
        ? "The log of the partition's leader may name the client."
        : `${top.ids} of the last ${top.allIds} new producer ids came from ${describeClient(top.client)} or similar clients.`
    this.ports.log.write(
      'warn',
      'producer-state-evicted',
      `Too many producer ids for ${this.settingOf('producers')}: evicted the state of ${count} idle producers from ${partition}. ${source} Reuse one producer instead of creating one per request.`,
    )
  }

  private settingOf(state: ClientState): string {
    return `${clientStates[state].key}=${this.limitOf(state)}`
  }
}
