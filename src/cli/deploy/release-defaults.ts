// Release 0.8.0 has Kafka's defaults, so a missing setting means less safety there than in later releases. Pure.
//
// The promise: an upgrade from 0.8.0 changes no choice of durability and invents none, and a cluster that relies on the later defaults does
// not go to 0.8.0 without them. 0.8.0 stores `replication` as a missing setting, like a cluster that is older than the choice, so the
// operator has to say which it is. Beyond the promise: a cluster that this command does not upgrade becomes durable, and a rollback
// restores the earlier settings.
import { safeMinIsr, safeReplicationFactor } from '../../config/default-min-isr.ts'
import { hasKafkaDefaults } from '../../admin/kafka-defaults.ts'
import { FLUSH_INTERVAL } from '../../config/durability-choice.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { ClusterDescription } from './description.ts'
import { replicationInterval } from './durability.ts'
import type { Release } from './hosts/host.ts'
import type { Intent } from './intent.ts'

export function versionOf(release: Release | null): string | null {
  return release?.name.replace(/^odradek-/, '') ?? null
}

/** The lines that give 0.8.0 the defaults of later releases. */
export function settingsForKafkaDefaults(hostCount: number): Readonly<Record<string, string>> {
  const replicas = Math.min(hostCount, safeReplicationFactor)
  const common = { [FLUSH_INTERVAL]: '1', ...(replicas > 1 && { 'default.replication.factor': String(replicas) }) }
  if (replicas === safeReplicationFactor) return { ...common, 'min.insync.replicas': String(safeMinIsr) }
  return {
    ...common,
    'offsets.topic.replication.factor': String(replicas),
    'transaction.state.log.replication.factor': String(replicas),
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.replication.factor': String(replicas),
    'share.coordinator.state.topic.min.isr': '1',
  }
}

/** Whether an upgrade between these versions needs the operator's choice. Earlier releases were not durable without any choice. */
export function mayHaveChosenReplication({ settings, hosts }: Intent, from: string | null, to: string | null): boolean {
  const isUpgrade = /^0\.8(?!\d)/.test(from ?? '') && to !== null && !hasKafkaDefaults(to)
  return isUpgrade && ![settings, ...Object.values(hosts)].some((it) => typeof it[FLUSH_INTERVAL] === 'string')
}

export function withReplication(intent: Intent): Intent {
  return { ...intent, settings: { ...intent.settings, [FLUSH_INTERVAL]: replicationInterval } }
}

export const durabilityChoiceText =
  `The cluster acknowledges records without an fsync, so a power loss can lose them. Its directory does not show whether you chose that. Repeat the upgrade with one of these:\n` +
  `  --unset ${FLUSH_INTERVAL}, to make it durable\n` +
  `  --set ${FLUSH_INTERVAL}=${replicationInterval}, to keep "--durability replication"`

export interface TargetFacts {
  readonly nodes: ClusterDescription['nodes']
  readonly target: Intent
  /** The intents that the target replaces, if they are for a release with the later defaults. */
  readonly replaced: readonly Intent[]
  /** The names that `--unset` removes. The user expects the default that this release's manual states. */
  readonly unset: readonly string[]
}

/** For a target with Kafka's defaults: the lines, as `name=value`, without which it would be less safe than the cluster is. */
export function missingSettings({ nodes, target, replaced, unset }: TargetFacts): readonly string[] {
  const brokers = nodes.filter((it) => it.roles.includes('broker'))
  const valuesIn = ({ settings, hosts }: Intent, name: string) => brokers.map(({ host }) => ({ ...settings, ...hosts[host] })[name] ?? null)
  return Object.entries(settingsForKafkaDefaults(brokers.length)).flatMap(([name, value]) => {
    const wasInEffect = replaced.some((intent) => valuesIn(intent, name).some((it) => (it ?? value) === value))
    return valuesIn(target, name).includes(null) && (wasInEffect || unset.includes(name)) ? `${name}=${value}` : []
  })
}

/** A host's settings, with the flush interval that its release has by default. */
export function withFlushDefault(settings: ConfigLayer, version: string | null): ConfigLayer {
  return hasKafkaDefaults(version) ? new Map([[FLUSH_INTERVAL, replicationInterval], ...settings]) : settings
}
