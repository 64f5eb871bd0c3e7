// Keeps the cluster-wide `min.insync.replicas` that ELR needs (decision 0203).
//
// Promise: a value that an operator stores through this release is never replaced. The controller replaces only a value that stands for
// the default. Beyond the promise: earlier releases and Kafka store their default of 1 without a mark, so an operator's 1 looks the same.
import { unreachable } from '../../../base/assert.ts'
import type { Log } from '../../../base/ports.ts'
import { MIN_ISR, minIsrOriginKey, safeMinIsr, storesDefaultMinIsr } from '../../../config/default-min-isr.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { acceptsDefaultMinIsr } from '../../../metadata/replication-defaults.ts'
import { type ControllerState, isElrEnabled, type RecordBatch } from '../state.ts'
import { clearElr } from './min-isr.ts'

const cluster = { type: ResourceType.BROKER, name: '' }

type Situation =
  | 'up-to-date'
  /** The stored value is the default, and the controller's file now sets another one. */
  | 'set-in-file'
  /** An earlier controller has stored its default, and every registered broker accepts the present one. */
  | 'earlier-default'

/** Writes the configs that ELR requires (ConfigurationControlManager.maybeGenerateElrSafetyRecords). */
export function addClusterMinIsr(state: ControllerState, out: RecordBatch): void {
  const { configs } = state.image
  if (!configs.clusterDefaults().has(MIN_ISR)) store(minIsrInFile(state), out)
  for (const { type, name } of configs.all()) {
    if (type !== ResourceType.BROKER || name === '' || !configs.of(type, name).has(MIN_ISR)) continue
    out.add('config', { resourceType: type, resourceName: name, name: MIN_ISR, value: null })
  }
}

/** For a request that changes the cluster-wide value. */
export function markMinIsrChosen({ image }: ControllerState, out: RecordBatch): void {
  if (image.configs.clusterDefaults().get(minIsrOriginKey) !== 'operator') addClusterConfig(minIsrOriginKey, 'operator', out)
}

export function isStoredMinIsrOutdated(state: ControllerState): boolean {
  return classify(state) !== 'up-to-date'
}

export function updateStoredMinIsr(state: ControllerState, out: RecordBatch, log?: Log): void {
  const situation = classify(state)
  const chosen = minIsrInFile(state)
  switch (situation) {
    case 'up-to-date':
      return
    case 'set-in-file':
      log?.write('info', 'min-isr-stored', `Storing ${MIN_ISR}=${chosen} for the cluster, from this controller's configuration.`)
      break
    case 'earlier-default':
      log?.write('info', 'min-isr-stored', `Raising the default ${MIN_ISR} to ${safeMinIsr} for partitions with three or more replicas.`)
      break
    default:
      return unreachable(situation)
  }
  store(chosen, out)
  clearElr(state, cluster, out)
}

function classify(state: ControllerState): Situation {
  const stored = state.image.configs.clusterDefaults()
  if (state.settings.staticConfig.has(MIN_ISR)) return storesDefaultMinIsr(stored) ? 'set-in-file' : 'up-to-date'
  // Without ELR, only an operator stores a value.
  if (stored.has(minIsrOriginKey) || stored.get(MIN_ISR) !== '1' || !isElrEnabled(state)) return 'up-to-date'
  // An older broker would need both of two replicas, and would refuse writes for the rest of a rolling upgrade.
  const brokers = [...state.image.brokers.all()]
  const isAccepted = brokers.length > 0 && brokers.every((it) => acceptsDefaultMinIsr(it.features))
  return isAccepted ? 'earlier-default' : 'up-to-date'
}

function minIsrInFile({ rules }: ControllerState): number | null {
  return rules.minIsr(new Map(), new Map())
}

function store(chosen: number | null, out: RecordBatch): void {
  addClusterConfig(MIN_ISR, String(chosen ?? safeMinIsr), out)
  addClusterConfig(minIsrOriginKey, chosen === null ? 'default' : 'operator', out)
}

function addClusterConfig(name: string, value: string, out: RecordBatch): void {
  out.add('config', { resourceType: cluster.type, resourceName: cluster.name, name, value })
}
