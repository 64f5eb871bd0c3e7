import { type Direction, listFeatures, planLevels, planRelease, updateFeatures } from '../../admin/features.ts'
import { metadataVersionName } from '../../metadata/metadata-version.ts'
import { METADATA_VERSION } from '../../metadata/supported-features.ts'
import { findRelease, parseFeature } from '../../node/feature-arguments.ts'
import { type Context, usageError } from './context.ts'
import { counted, table } from './output.ts'

export interface ChangeFlags {
  readonly feature?: readonly string[]
  readonly releaseVersion?: string
  readonly dryRun: boolean
}

export async function list(context: Context): Promise<void> {
  const features = await listFeatures(context.client)
  const rows = features.map(({ name, level, minLevel, maxLevel }) => rowOf(name, level, minLevel, maxLevel))
  context.print(features, () => table(['FEATURE', 'LEVEL', 'MIN', 'MAX'], rows))
}

export async function change(context: Context, direction: Direction, { feature, releaseVersion, dryRun }: ChangeFlags): Promise<void> {
  const levels = feature === undefined ? null : new Map(feature.map(parseFeature))
  const release = releaseVersion === undefined ? null : findRelease(releaseVersion).level
  if (direction === 'downgrade' && levels === null && release === null) throw usageError('Pass --feature or --release-version.')
  const features = await listFeatures(context.client)
  const changes = levels === null ? planRelease(features, direction, release) : planLevels(features, direction, levels)
  if (changes.length === 0) return context.print({ changes, applied: false }, () => ['The features already have these levels.'])
  await updateFeatures(context.client, changes, { validateOnly: true })
  const preview = table(
    ['FEATURE', 'FROM', 'TO'],
    changes.map((it) => rowOf(it.name, it.from, it.to)),
  )
  const subject = counted(changes.length, 'feature')
  const [verb, risk] =
    direction === 'upgrade'
      ? ['Upgrade', 'Releases without these levels will not start, and some levels cannot be lowered.']
      : ['Downgrade', 'Clients that need the current levels will fail.']
  if (!dryRun) {
    await context.confirm(`${risk} ${verb} ${subject}?`, { preview })
    await updateFeatures(context.client, changes)
  }
  const wasPreviewed = !dryRun && context.flags.yes !== true
  context.print({ changes, applied: !dryRun }, () => [
    ...(wasPreviewed ? [] : preview),
    `${dryRun ? `Would ${direction}` : `${verb}d`} ${subject}.`,
  ])
}

function rowOf(name: string, ...levels: readonly number[]): (string | number)[] {
  return [name, ...levels.map((it) => (name === METADATA_VERSION ? `${it} (${metadataVersionName(it)})` : it))]
}
