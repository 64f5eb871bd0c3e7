// With `odradek.durability.default=fsync`, a new cluster is durable and an existing one keeps its mode (decision 0006). The evidence is the
// empty metadata log: a volume is also empty after a replacement or a scale-out. The mode is one cluster-wide setting, so every broker follows it.
//
// That setting overrides the nodes' files, so a controller whose file chooses otherwise removes it. It removes no other value, and nothing
// stores the setting a second time.
import { assert, unreachable } from '../../../base/assert.ts'
import type { Log } from '../../../base/ports.ts'
import { durabilityDefaultKey } from '../../../config/tables/durability.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { createdDurableRecord, isCreatedDurable } from '../../../metadata/created-durable.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

const flushKey = 'log.flush.interval.messages'

interface Facts {
  readonly isNewCluster: boolean
  readonly hasStoredDefault: boolean
  /** The controller's static settings. */
  readonly choice: string | undefined
  readonly flushInterval: string | undefined
}

type Situation =
  { readonly kind: 'new-durable-cluster' } | { readonly kind: 'overridden'; readonly by: string } | { readonly kind: 'unchanged' }

export interface ConfigEntry {
  readonly name: string
  readonly value: string | null
}

/** Runs when a controller becomes active. */
export function updateDurabilityDefault({ image, settings }: ControllerState, out: RecordBatch, log?: Log): void {
  const situation = classify({
    isNewCluster: image.isEmpty,
    hasStoredDefault: hasStoredDefault(image),
    choice: settings.staticConfig.get(durabilityDefaultKey.name)?.trim(),
    flushInterval: settings.staticConfig.get(flushKey)?.trim(),
  })
  switch (situation.kind) {
    case 'new-durable-cluster':
      assert(image.brokers.size === 0, 'only a cluster that no broker has joined gets the default durability')
      addRecords(out, true)
      log?.write('info', 'durability-default-stored', `The new cluster is durable: storing ${flushKey}=1 for all brokers.`)
      return
    case 'overridden': {
      addRecords(out, false)
      const message =
        `Removing the cluster-wide ${flushKey}=1, because this controller is configured with ${situation.by}. ` +
        `A power loss on several brokers can now lose acknowledged records. To prevent that, set ${flushKey}=1 again.`
      log?.write('warn', 'durability-default-removed', message)
      return
    }
    case 'unchanged':
      return
    default:
      return unreachable(situation)
  }
}

function classify(facts: Facts): Situation {
  const override = overrideIn(facts)
  if (override !== null) return facts.hasStoredDefault ? { kind: 'overridden', by: override } : { kind: 'unchanged' }
  return facts.isNewCluster && facts.choice === 'fsync' ? { kind: 'new-durable-cluster' } : { kind: 'unchanged' }
}

/** The static setting that chooses another mode. A missing setting is no choice, as after a return to an earlier chart. */
function overrideIn({ choice, flushInterval }: Facts): string | null {
  if (choice === 'replication') return `${durabilityDefaultKey.name}=${choice}`
  if (flushInterval !== undefined && Number(flushInterval) !== 1) return `${flushKey}=${flushInterval}`
  return null
}

/** False while an operator has changed or deleted the value. */
function hasStoredDefault(image: ClusterImage): boolean {
  return isCreatedDurable(image) && image.configs.clusterDefaults().get(flushKey) === '1'
}

function addRecords(out: RecordBatch, isDurable: boolean): void {
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: flushKey, value: isDurable ? '1' : null })
  out.add('config', createdDurableRecord(isDurable))
}

/** AlterConfigs removes every key that a request omits. A tool that sets another cluster default must not end the durability that way. */
export function withDurabilityDefault(
  { image }: ControllerState,
  { type, name }: ConfigResource,
  configs: readonly ConfigEntry[],
): readonly ConfigEntry[] {
  if (type !== ResourceType.BROKER || name !== '' || !hasStoredDefault(image)) return configs
  return configs.some((it) => it.name === flushKey) ? configs : [...configs, { name: flushKey, value: '1' }]
}
