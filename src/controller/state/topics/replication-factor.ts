// Chooses the replication factor of a topic for which no request or setting names one (decision 0203).
//
// Promise: the topic gets three replicas, or one on each host. It never gets fewer because a registered broker is away, or because a voter
// or one of `odradek.expected.brokers` has not started yet. Beyond the promise: a broker that no file announces is awaited only while nodes
// keep joining. Topics that were created before it grow afterwards (plan-growth.ts).
import { unreachable } from '../../../base/assert.ts'
import { defaultMinIsr, MIN_ISR, safeMinIsr, safeReplicationFactor } from '../../../config/default-min-isr.ts'
import { hasControllerRegistration } from '../../../metadata/metadata-version.ts'
import { expectedHostsOf, hostCount, replicationFactorFor } from '../../../metadata/replication-defaults.ts'
import { defaultReplicationField } from '../../../protocol/default-replication-field.ts'
import { joinWaitMs, soleHostWaitMs } from '../cluster/node-joins.ts'
import type { ControllerRequest } from '../commands.ts'
import { type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'

type Topic = ControllerRequest<'createTopics'>['topics'][number]

type Situation =
  /** The cluster has three hosts, or all that it is going to have. */
  | 'complete'
  /** Fewer brokers than `odradek.expected.brokers` have registered. */
  | 'broker-missing'
  /** A voter has never registered, and may be a broker too. */
  | 'voter-missing'
  /** A node has just joined, and further brokers may follow. */
  | 'nodes-joining'

/** Returns the entry with the factor that it gets, or the reason why the topic must wait. */
export function withReplicationFactor(state: ControllerState, topic: Topic): Topic | Outcome {
  const internal = defaultReplicationField.read(topic)
  if (internal === null && topic.replicationFactor !== -1) return topic
  const chosen = internal === null ? state.settings.defaultReplicationFactor : null
  const replicationFactor = chosen ?? factorOfHosts(state)
  if (typeof replicationFactor !== 'number') return replicationFactor
  const dropsMinIsr = internal?.isMinIsrDefault === true && defaultMinIsr(replicationFactor) < safeMinIsr
  return { ...topic, replicationFactor, configs: topic.configs.filter((it) => !dropsMinIsr || it.name !== MIN_ISR) }
}

function factorOfHosts(state: ControllerState): number | Outcome {
  const hosts = hostCount(state.image)
  const situation = classify(state, hosts)
  const soFar = `The cluster has brokers on ${hosts} host(s) so far`
  switch (situation) {
    case 'complete':
      return replicationFactorFor(hosts)
    case 'broker-missing':
      return refused(
        'INVALID_REPLICATION_FACTOR',
        `${soFar}, and not all of its ${state.settings.expectedBrokers} brokers have joined. Start them, lower odradek.expected.brokers, or name a replication factor.`,
      )
    case 'voter-missing':
      return refused(
        'INVALID_REPLICATION_FACTOR',
        `${soFar}, and not all of its ${state.settings.voterCount} controllers have joined. Start them, or name a replication factor.`,
      )
    case 'nodes-joining':
      return refused(
        'BROKER_NOT_AVAILABLE',
        `${soFar}, and has just got a new node, so it waits for further ones. Try again, or name a replication factor.`,
      )
    default:
      return unreachable(situation)
  }
}

function classify({ image, settings, joins }: ControllerState, hosts: number): Situation {
  // Without a broker, the placement refuses the topic.
  if (hosts >= safeReplicationFactor || hosts === 0) return 'complete'
  const brokers = [...image.brokers.all()]
  if (settings.expectedBrokers !== null) {
    if (brokers.length >= settings.expectedBrokers) return 'complete'
    return joins.hasJoinWithin(joinWaitMs) ? 'nodes-joining' : 'broker-missing'
  }
  // A node's broker can register before its controller.
  const votingBrokers = brokers.filter((it) => settings.staticVoters.includes(it.id))
  const controllers = new Set([settings.nodeId, ...[...image.controllers.all(), ...votingBrokers].map((it) => it.id)])
  const joinedVoters = hasControllerRegistration(image.metadataVersion) ? controllers.size : Infinity
  if (joinedVoters < settings.voterCount) return joins.hasJoinWithin(joinWaitMs) ? 'nodes-joining' : 'voter-missing'
  const isPlannedLarger = brokers.some((it) => (expectedHostsOf(it.features) ?? 0) > hosts)
  if (isPlannedLarger) return joins.hasJoinWithin(joinWaitMs) ? 'nodes-joining' : 'complete'
  const areAllVotersBrokers =
    controllers.size >= settings.voterCount && [...controllers].every((id) => image.brokers.byId(id) !== undefined)
  // With ZooKeeper there are no voters, so nothing shows the number of nodes.
  if (areAllVotersBrokers && settings.voterCount > 0) return 'complete'
  const isPlannedSmall = settings.voterCount <= 1 && brokers.every((it) => (expectedHostsOf(it.features) ?? Infinity) <= hosts)
  return joins.hasJoinWithin(hosts === 1 ? soleHostWaitMs : joinWaitMs) && !isPlannedSmall ? 'nodes-joining' : 'complete'
}
