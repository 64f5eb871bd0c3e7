import type { Clock } from '../../base/ports.ts'
import { listedControllerCount } from '../../config/controller-count.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { joinWaitMs } from '../../controller/state/cluster/node-joins.ts'
import { usableBrokers } from '../../controller/state/topics/placement.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { coordinatorReplicationSettings, defaultReplicationSetting, replicaShortage } from '../../protocol/replication-settings.ts'

/** A refusal is forgotten when no client has asked for the topic in this time. */
export const refusalKeptMs: Millis = 300_000

/** The controller repeats these refusals until an operator changes an ACL, a limit or a setting. */
const lastingCodes: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.INVALID_CONFIG,
])

export interface Obstacle {
  /** Names the cause and the remedy. */
  readonly message: string
  /** The cause is a replication factor above the number of brokers. */
  readonly isShortage: boolean
  /** Only an operator can end the cause. */
  readonly isLasting: boolean
}

export interface Refusal {
  readonly errorCode: number
  /** The error's name and message, with any advice. */
  readonly reason: string
  /** Of the request; -1 for the controller's default. */
  readonly replicationFactor: number
}

interface Deps {
  readonly clock: Clock
  readonly config: ServerConfig
  readonly image: ClusterImage
}

/** All topics but the coordinators' have the same replication factor, so they share one entry, and memory is bounded. */
const otherTopics = ''

/**
 * The reasons why the controller refuses to auto-create the topics that clients have asked this broker for.
 *
 * A replication factor above the registered brokers is lasting once their number has been the same for `joinWaitMs`. A broker that
 * is away stays registered, so it causes no refusal. A refusal says nothing about another number of brokers, and ends with a change.
 */
export class CreationObstacles {
  private readonly deps: Deps
  private readonly refusals = new Map<string, Refusal & { readonly at: Millis }>()
  /** The number of hosts that can take a replica, once it has been read. */
  private hosts: number | null = null
  private hostsSince: Millis

  constructor(deps: Deps) {
    this.deps = deps
    this.hostsSince = deps.clock.mono()
  }

  onRefused(topic: string, refusal: Refusal): void {
    const entry = entryOf(topic)
    // Any other refusal of such a topic depends on its name or its client.
    if (entry === otherTopics && refusal.errorCode !== ErrorCode.INVALID_REPLICATION_FACTOR) return
    this.countBrokers()
    this.refusals.set(entry, { ...refusal, at: this.deps.clock.mono() })
  }

  onCreated(topic: string): void {
    this.refusals.delete(entryOf(topic))
  }

  /** Null unless the topic is missing, and the latest refusal still applies. */
  of(topic: string): Obstacle | null {
    const { clock, image } = this.deps
    if (this.refusals.size === 0 || image.topics.byName(topic) !== undefined) return null
    const brokers = this.countBrokers()
    const refusal = this.refusals.get(entryOf(topic))
    if (refusal === undefined || clock.mono() - refusal.at >= refusalKeptMs) return null
    const { errorCode, replicationFactor, reason } = refusal
    const mayExceed = replicationFactor === -1 || replicationFactor > brokers.count
    // The controller uses the same code while all brokers are fenced.
    const isShortage = errorCode === ErrorCode.INVALID_REPLICATION_FACTOR && mayExceed && brokers.isAnyActive
    const setting = coordinatorReplicationSettings.get(topic)
    if (isShortage) {
      const { cause, remedy } = replicaShortage(setting ?? defaultReplicationSetting, brokers.count, brokers.counted)
      const isLasting = this.isOnlyNode() || clock.mono() - this.hostsSince >= joinWaitMs
      return { message: `${cause}. ${remedy}`, isShortage, isLasting }
    }
    if (setting === undefined) return null
    return { message: `The topic ${topic} cannot be created: ${reason}.`, isShortage, isLasting: lastingCodes.has(errorCode) }
  }

  findings(): NodeFinding[] {
    return [...this.refusals.keys()].flatMap((entry) => {
      const obstacle = this.of(entry)
      if (obstacle?.isLasting !== true) return []
      return [{ kind: 'topic-not-creatable', message: obstacle.message, nodes: [], partitions: [], isWarning: false }]
    })
  }

  /** Counts as the controller's placement does, and forgets the refusals if the number has changed. */
  private countBrokers() {
    const brokers = usableBrokers(this.deps.image.brokers.all())
    const count = new Set(brokers.map((it) => it.host)).size
    if (this.hosts !== null && this.hosts !== count) {
      this.refusals.clear()
      this.hostsSince = this.deps.clock.mono()
    }
    this.hosts = count
    const counted = count < brokers.length ? 'hosts with usable brokers' : 'usable brokers'
    return { count, counted, isAnyActive: brokers.some((it) => !it.fenced) }
  }

  /** Whether this is the only broker, and its configuration names no other node that could be starting. */
  private isOnlyNode(): boolean {
    const { config } = this.deps
    return this.hosts === 1 && listedControllerCount(config) === 1 && config.processRoles.includes('controller')
  }
}

function entryOf(topic: string): string {
  return coordinatorReplicationSettings.has(topic) ? topic : otherTopics
}
