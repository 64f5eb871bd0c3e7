// The feature levels of a running cluster (KIP-584).
import { version } from '../base/version.ts'
import { kafkaDefaultLevel, kafkaFeatures } from '../metadata/kafka-features.ts'
import { KRAFT_VERSION, METADATA_VERSION } from '../metadata/supported-features.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { awaitPropagation } from './propagation.ts'

export interface Feature {
  readonly name: string
  readonly level: number
  /** The range that the responding node supports. */
  readonly minLevel: number
  readonly maxLevel: number
}

export interface FeatureChange {
  readonly name: string
  readonly from: number
  readonly to: number
}

export type Direction = 'upgrade' | 'downgrade'

const software = { clientSoftwareName: 'odradek', clientSoftwareVersion: version }
/** A downgrade is the protocol's safe one, which the controller refuses if it would lose metadata. */
const upgradeTypes = { upgrade: 1, downgrade: 2 } as const

/** Ordered by name. */
export async function listFeatures(client: AdminClient): Promise<Feature[]> {
  const { supportedFeatures, finalizedFeatures } = await client.toAny(apis.apiVersions, software)
  return supportedFeatures
    .map(({ name, minVersion, maxVersion }) => ({
      name,
      level: levelIn(finalizedFeatures, name),
      minLevel: minVersion,
      maxLevel: maxVersion,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Omits the features that already have their level. */
export function planLevels(features: readonly Feature[], direction: Direction, levels: ReadonlyMap<string, number>): FeatureChange[] {
  return [...levels].flatMap(([name, to]) => {
    const from = features.find((it) => it.name === name)?.level
    if (from === undefined)
      throw new AdminError('INVALID_ARGUMENT', `The cluster has no feature ${name}. It has ${features.map((it) => it.name).join(', ')}.`)
    if (from === to) return []
    if (directionOf({ from, to }) !== direction)
      throw new AdminError('INVALID_ARGUMENT', `Cannot ${direction} ${name} to level ${to}: it is at level ${from}.`)
    return [{ name, from, to }]
  })
}

/**
 * Moves to the levels of the release with this `metadata.version`, or to the highest ones. A feature that is already beyond its target
 * stays. So does `kraft.version`, whose upgrade also needs a change of the nodes' configuration.
 */
export function planRelease(features: readonly Feature[], direction: Direction, metadataVersion: number | null): FeatureChange[] {
  const targetOf = ({ name, level, maxLevel }: Feature): number => {
    if (metadataVersion === null) return maxLevel
    return kafkaFeatures.has(name) ? kafkaDefaultLevel(name, metadataVersion) : level
  }
  const levels = features
    .filter((it) => it.name !== KRAFT_VERSION && directionOf({ from: it.level, to: targetOf(it) }) === direction)
    .map((it) => [it.name, targetOf(it)] as const)
  return planLevels(features, direction, new Map(metadataVersion === null ? levels : [...levels, [METADATA_VERSION, metadataVersion]]))
}

export async function updateFeatures(client: AdminClient, changes: readonly FeatureChange[], { validateOnly = false } = {}): Promise<void> {
  const featureUpdates = changes.map((it) => ({ feature: it.name, maxVersionLevel: it.to, upgradeType: upgradeTypes[directionOf(it)] }))
  const body = { timeoutMs: client.brokerTimeoutMs, featureUpdates, validateOnly }
  const response = await client.toController(apis.updateFeatures, body, { errorCodes: (it) => [it.errorCode] })
  check(response.errorCode, 'change the feature levels', response.errorMessage)
  for (const it of response.results) check(it.errorCode, `change the level of ${it.feature}`, it.errorMessage)
  if (validateOnly) return
  await awaitPropagation(client, async (broker, attempt) => {
    const { finalizedFeatures } = await client.toBroker(broker, apis.apiVersions, software, attempt)
    return changes.every((it) => levelIn(finalizedFeatures, it.name) === it.to)
  })
}

function directionOf({ from, to }: Pick<FeatureChange, 'from' | 'to'>): Direction {
  return to < from ? 'downgrade' : 'upgrade'
}

function levelIn(finalized: readonly { readonly name: string; readonly maxVersionLevel: number }[], name: string): number {
  return finalized.find((it) => it.name === name)?.maxVersionLevel ?? 0
}
