// Checks the backup of a restore against the other copies of its topics, which may have been deleted or created again.
import { formatBytes } from '../../base/format-bytes.ts'
import { grouped } from '../../base/grouped.ts'
import { StoreError } from '../../base/object-store.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { companionTopics } from '../../protocol/queues/layout.ts'
import { abbreviated } from '../abbreviated.ts'
import type { NewCluster, TopicState } from '../restore-engine/new-cluster.ts'
import { startOf } from './keys.ts'
import type { BackupTopic, Manifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { queuesIn } from './restore-timers.ts'
import { notAfter } from './backup-choice.ts'
import { type TopicSelection, topicSelector } from './selection.ts'
import { isWorse, lossText, readBackups, readIfIntact } from './series.ts'
import { type ReadingOptions, readTopicIndex, restoreCommand, sourceTopicIdOf, type TopicCopies } from './topic-copies.ts'

/** After this time, the new topic is likely to be the wanted one. */
const recreationRefusedMs: Millis = 7 * 24 * 3_600_000
/** Limits the search of a whole restore whose manifest has no `formerTopics`. */
const manifestsSearchedMax = 16

interface Options extends TopicSelection, ReadingOptions {
  readonly backupId?: string | undefined
  readonly at?: Timestamp | undefined
  readonly renames?: ReadonlyMap<string, string> | undefined
}

type TargetsIn = (manifest: Manifest) => readonly { readonly source: BackupTopic; readonly state: TopicState }[]

/** Returns another backup than `selected` only if that lacks the named topics. Rejects if the user has to choose. */
export async function followTopics(
  repository: Repository,
  cluster: Pick<NewCluster, 'topicIds' | 'now'>,
  options: Options,
  selected: { readonly manifest: Manifest; readonly warnings: string[] },
  targetsIn: TargetsIn,
): Promise<typeof selected> {
  const { topics: entries = [], backupId, at } = options
  const { warnings } = selected
  let { manifest } = selected
  const found = await search(repository, manifest, options, targetsIn).catch((error: unknown) => {
    // A backup that the user has chosen must not depend on access to the others.
    if (!(error instanceof StoreError) || (backupId === undefined && entries.length > 0)) throw error
    warnings.push(`Cannot search the other backups for earlier topics of the same names. ${error.message}`)
    return null
  })
  if (found === null) return selected
  const { backups, topics, unreadable } = found
  const command = (name: string, id: string): string =>
    restoreCommand(repository.url, name, id, options.renames?.get(name) ?? (cluster.topicIds.has(name) ? `${name}-restored` : name))
  const ids = (at === undefined ? backups : notAfter(backups, at, cluster.now)).map((it) => it.id)
  const allowed = new Set(ids)
  const own = topics.filter((it) => it.clusterId === manifest.clusterId && it.holders.ids().some((id) => allowed.has(id)))
  const names = [...new Set(own.map((it) => it.name))]
  const holders = entries.flatMap((entry) => {
    const { selects } = topicSelector({ topics: [entry], exclude: options.exclude }, names)
    const holding = new Set<string>()
    for (const it of own) if (selects(it.name)) for (const holder of it.holders.ids()) holding.add(holder)
    const id = holding.has(manifest.id) ? manifest.id : ids.findLast((it) => holding.has(it))
    return id === undefined ? [] : { entry, id }
  })
  const other = backupId === undefined ? holders.find((it) => it.id !== manifest.id) : undefined
  if (other !== undefined) {
    const lack = `Backup ${manifest.id} has no topic ${shellQuoted(other.entry)}.`
    const damaged = unreadable.find(({ id }) => id > other.id && startOf(id) <= (at ?? Infinity))
    if (damaged !== undefined) throw new AdminError(damaged.code, `${lack} ${damaged.message} To use an older copy, pass --id ${other.id}.`)
    if (holders.some((it) => it.id !== other.id)) {
      const commands = holders.map((it) => `"${command(it.entry, it.id)}"`).join(' and ')
      throw new AdminError('INVALID_ARGUMENT', `${lack} Restore each topic from its newest backup: ${commands}.`)
    }
    manifest = await repository.readManifest(other.id)
    warnings.push(`${lack} Using backup ${other.id} instead, the last one that has it.`, ...(isWorse(manifest) ? [lossText(manifest)] : []))
  }
  if (unreadable.length > 0)
    warnings.push(`These unreadable backups may hold earlier topics of the same names: ${abbreviated(unreadable.map((it) => it.id))}.`)
  const held = new Set(manifest.topics.map((it) => it.name))
  const { selects } = topicSelector(options, names)
  const absent = own.filter((it) => entries.length > 0 && it.sizeBytes > 0 && !held.has(it.name) && selects(it.name))
  if (absent.length > 0)
    warnings.push(`These topics match, but are only in other backups: ${abbreviated(absent.map((it) => `${it.name} (${it.last.id})`))}.`)

  const byName = grouped(topics, (it) => it.name)
  const targets = targetsIn(manifest).filter(({ source }) => source.name !== SCHEMAS_TOPIC || entries.includes(SCHEMAS_TOPIC))
  const isRepeated = targets.some((it) => it.state === 'interrupted')
  const mayRefuse = entries.length > 0 && backupId === undefined && at === undefined && !isRepeated
  const queues = queuesIn(manifest).filter((it) => targets.some(({ source }) => source.name === it.queueTopic))
  for (const { source, state } of targets) {
    const { name } = source
    const namesakes = byName.get(name) ?? []
    const present = namesakes.find((it) => it.holders.ids().includes(manifest.id))
    const earlier = present ? replacedBy(present, namesakes) : []
    if (present === undefined || earlier.length === 0) continue
    const unit = queues.find((it) => companionTopics(it).includes(name))?.queueTopic ?? name
    const choices = earlier.map(
      ({ sizeBytes, last }) =>
        `For the earlier one (${formatBytes(sizeBytes)} as of ${new Date(last.cutAt).toJSON()}), run "${command(unit, last.id)}".`,
    )
    const text = `Topic ${name} may have been deleted and created again. Backup ${manifest.id} has the new topic. ${choices.join(' ')}`
    const isRecent = manifest.cutAt - present.first.cutAt <= recreationRefusedMs && earlier.some((it) => it.clusterId === present.clusterId)
    if (mayRefuse && isRecent && state !== 'restored' && present.restoredFrom === undefined)
      throw new AdminError(
        'INVALID_ARGUMENT',
        `${text} For the new one (${formatBytes(present.sizeBytes)}), run "${command(unit, manifest.id)}".`,
      )
    warnings.push(text)
  }
  return { manifest, warnings }
}

/** The earlier topics with records, unless a restore has brought their last copy back. A cluster that still has its topic is unrelated. */
function replacedBy(present: TopicCopies, namesakes: readonly TopicCopies[]): TopicCopies[] {
  const earlier = namesakes.slice(0, namesakes.indexOf(present))
  const restored = new Set([...earlier, present].map((it) => it.restoredFrom?.sourceTopicId))
  return earlier.filter(
    ({ name, clusterId, sizeBytes, last }) =>
      sizeBytes > 0 && !restored.has(sourceTopicIdOf(last.id, name)) && (clusterId === present.clusterId || last.id < present.first.id),
  )
}

/** Null if no other backup can matter. A whole restore is urgent, so it reads only the manifests that `formerTopics` points to. */
async function search(repository: Repository, manifest: Manifest, options: Options, targetsIn: TargetsIn) {
  const { topics: entries = [] } = options
  const topicIds = new Map(targetsIn(manifest).map(({ source }) => [source.name, source.topicId]))
  const former = manifest.formerTopics?.filter((it) => (topicIds.get(it.name) ?? it.topicId) !== it.topicId)
  if (entries.length === 0 && former?.length === 0) return null
  const catalog = await repository.catalog()
  let ids = [...catalog.manifest.keys()]
  if (entries.length === 0) {
    const before = ids.filter((it) => it < manifest.id)
    const pointedTo = former?.flatMap(({ backupId }) => before.findLast((it) => it <= backupId) ?? [])
    ids = [...(pointedTo ?? before.slice(-manifestsSearchedMax)), manifest.id]
  } else if (entries.every((it) => topicIds.has(it))) {
    const oldest = await readIfIntact(repository, ids[0] ?? manifest.id)
    const unchanged = oldest?.topics.filter((it) => topicIds.get(it.name) === it.topicId)
    if (oldest?.clusterId === manifest.clusterId && unchanged?.length === topicIds.size) return null
  }
  const wanted = new Set(ids)
  const listed = await readBackups(repository, { ...catalog, manifest: new Map([...catalog.manifest].filter(([id]) => wanted.has(id))) })
  const { topics, unreadable } = await readTopicIndex(repository, listed.backups, options)
  return { backups: listed.backups, topics, unreadable: [...listed.unreadable, ...unreadable] }
}
