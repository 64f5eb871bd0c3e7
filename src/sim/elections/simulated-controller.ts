import { assert } from '../../base/assert.ts'
import type { Log } from '../../base/ports.ts'
import type { Prng } from '../../base/prng.ts'
import { StateMachineHost } from '../../base/state-machine/state-machine-host.ts'
import type { Millis } from '../../base/units.ts'
import { configRules } from '../../config/config-rules.ts'
import type { ControllerApi, ControllerCommand, ControllerReply, InternalCommand } from '../../controller/state/commands.ts'
import { ControllerStateMachine } from '../../controller/state/controller-state-machine.ts'
import { defaultControllerSettings } from '../../controller/state/settings.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata/metadata-version.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { decodeRecord, encodeRecord } from '../../metadata/record-frame.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import { ELR_VERSION, METADATA_VERSION } from '../../metadata/supported-features.ts'
import { apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'

export const clusterId = 'AAAAAAAAAAAAAAAAAAAAeA'
export const heartbeatIntervalMs: Millis = 500
export const sessionTimeoutMs: Millis = 2_000

const settings = { ...defaultControllerSettings, nodeId: 100, clusterId, heartbeatIntervalMs, sessionTimeoutMs, stallExclusionMaxMs: 0 }

type Host = StateMachineHost<ControllerCommand, MetadataRecord, ControllerReply>

/** The real state machine of the controller, over a metadata log in memory that commits at once. */
export class SimulatedController {
  now: Millis = 1_000_000
  readonly records: MetadataRecord[] = []
  /** The metadata as the brokers see it. */
  readonly image = new ClusterImage()
  private host: Host
  private readonly random: Prng
  private readonly log: Log
  private readonly onDecided: () => void

  /** `onDecided` is called after each decision, when its records are in `image`. */
  constructor(random: Prng, log: Log, onDecided: () => void) {
    this.random = random
    this.log = log
    this.onDecided = onDecided
    this.host = this.newHost()
  }

  bootstrap(hasElr: boolean): void {
    const level = (name: string, featureLevel: number) => newRecord('featureLevel', METADATA_VERSION_LATEST, { name, featureLevel })
    this.activate([level(METADATA_VERSION, METADATA_VERSION_LATEST), ...(hasElr ? [level(ELR_VERSION, 1)] : [])])
  }

  /** A new controller replays the metadata log, and knows nothing else. */
  failOver(): void {
    this.host = this.newHost()
    this.host.onCommitted(0, this.records.length - 1, () => this.records)
    this.activate(null)
  }

  call<K extends ControllerApi>(api: K, request: Draft<(typeof apis)[K]['request']>): Message<(typeof apis)[K]['response']> {
    const version = apis[api].versionMax
    const received = (schema: Schema, draft: unknown): unknown => decode(schema, version, encode(schema, version, draft as Draft<Schema>))
    const reply = this.submit({ api, request: received(apis[api].request, request), context: { version } } as ControllerCommand)
    return received(apis[api].response, reply.response) as Message<(typeof apis)[K]['response']>
  }

  internal(command: InternalCommand): void {
    this.submit(command)
  }

  pass(ms: Millis): void {
    const until = this.now + ms
    while (this.host.wakeAt() <= until) {
      this.now = Math.max(this.now, this.host.wakeAt())
      this.host.wake(this.now)
      this.commit()
    }
    this.now = until
  }

  private newHost(): Host {
    const ignore = (): void => undefined
    const observer = { log: this.log, onDecide: ignore, onSessionExpired: ignore, onBrokerExcluded: ignore }
    return new StateMachineHost({
      create: () => new ControllerStateMachine(settings, configRules(new Map()), this.random, observer),
      refuse: ControllerStateMachine.refuse,
    })
  }

  private activate(bootstrap: readonly MetadataRecord[] | null): void {
    this.host.lead({ nextOffset: () => this.records.length, append: (records) => this.append(records) })
    this.submit({ api: 'activate', bootstrap })
    this.pass(0)
  }

  private append(records: readonly MetadataRecord[]): number {
    for (const record of records) {
      const stored = decodeRecord(encodeRecord(record))
      this.records.push(stored)
      this.image.apply(stored)
    }
    return this.records.length - 1
  }

  private submit(command: ControllerCommand): ControllerReply {
    const replies: ControllerReply[] = []
    this.host.submit(this.now, command, (reply) => replies.push(reply))
    this.commit()
    assert(replies[0] !== undefined, `no response to ${command.api}`)
    return replies[0]
  }

  private commit(): void {
    this.host.onCommitted(0, this.records.length - 1, () => [])
    this.onDecided()
  }
}
