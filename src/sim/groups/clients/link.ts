import type { Millis, NodeId } from '../../../base/units.ts'
import type { ApiCommand, GroupApi, GroupReply } from '../../../coordinators/groups/commands.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import type { Draft, Message, Schema } from '../../../protocol/schema.ts'
import type { SimulatedBroker } from '../broker.ts'
import type { Channel } from '../channel.ts'
import type { Actor, Scheduler } from '../scheduler.ts'

export type Request<K extends GroupApi> = Draft<(typeof apis)[K]['request']>
export type Response<K extends GroupApi> = Message<(typeof apis)[K]['response']>

/** The dependencies of a `Link`. */
export interface LinkDeps {
  readonly scheduler: Scheduler
  readonly channel: Channel
  readonly brokers: readonly SimulatedBroker[]
  readonly requestTimeoutMs: Millis
}

export interface OutgoingRequest<K extends GroupApi> {
  readonly api: K
  readonly version: number
  readonly request: Request<K>
  readonly timeoutMs?: Millis
  readonly onCopy?: (copy: number) => void
}

/** A received response. Callbacks get null instead if the outcome is unknown. */
export interface Received<K extends GroupApi> {
  readonly response: Response<K>
  readonly copy: number
  readonly deposedAt: Millis | null
}

const findMs: Millis = 20
const backoffMinMs: Millis = 30
const backoffMaxMs: Millis = 120

/** A client's connection to its group coordinator. It asks a random broker for the coordinator, and asks again after a failure. */
export class Link {
  readonly actor: Actor
  private readonly partition: number
  private readonly deps: LinkDeps
  private coordinator: NodeId | null = null

  constructor(actor: Actor, partition: number, deps: LinkDeps) {
    this.actor = actor
    this.partition = partition
    this.deps = deps
  }

  /** Makes the next call rediscover the coordinator. */
  forget(): void {
    this.coordinator = null
  }

  /** Runs `run` unless the client crashes first. A pause delays it. */
  after(delay: Millis, run: () => void): void {
    this.deps.scheduler.afterFor(this.actor, delay, run)
  }

  backoff(run: () => void): void {
    this.after(this.deps.scheduler.between(backoffMinMs, backoffMaxMs), run)
  }

  call<K extends GroupApi>(outgoing: OutgoingRequest<K>, then: (received: Received<K> | null) => void): void {
    const to = this.deps.brokers.find(({ id }) => id === this.coordinator)
    if (to === undefined) return this.find(() => this.call(outgoing, then))
    const command = commandOf(this.actor.name, outgoing)
    this.deps.channel.send({
      from: this.actor,
      to,
      partition: this.partition,
      command,
      timeoutMs: outgoing.timeoutMs ?? this.deps.requestTimeoutMs,
      onCopy: (copy) => outgoing.onCopy?.(copy),
      onOutcome: (outcome) => {
        if (outcome.kind === 'lost') {
          this.forget()
          return then(null)
        }
        const { served, copy } = outcome
        then({ response: responseOf(outgoing.api, outgoing.version, served.reply), copy, deposedAt: served.deposedAt })
      },
    })
  }

  private find(then: () => void): void {
    const { scheduler, brokers } = this.deps
    const broker = scheduler.random.pick(brokers)
    this.after(scheduler.between(1, findMs), () => {
      this.coordinator = broker.actor.isUp ? broker.leaderOf(this.partition) : null
      if (this.coordinator === null) this.backoff(then)
      else then()
    })
  }
}

/** Encodes and decodes the request, which drops the fields that its version lacks. */
function commandOf<K extends GroupApi>(clientId: string, { api, version, request }: OutgoingRequest<K>): ApiCommand {
  const schema: Schema = apis[api].request
  const decoded = decode(schema, version, encode(schema, version, request))
  return { api, request: decoded, context: { version, clientId, clientHost: '/sim' } } as unknown as ApiCommand
}

function responseOf<K extends GroupApi>(api: K, version: number, reply: GroupReply): Response<K> {
  const schema: Schema = apis[api].response
  return decode(schema, version, encode(schema, version, (reply.response ?? {}) as Draft<Schema>)) as Response<K>
}
