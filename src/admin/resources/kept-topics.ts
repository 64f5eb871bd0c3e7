// Brokers keep a deleted topic for a while. A file that declares it again is usually a reverted commit, whose author expects the records.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { abbreviated } from '../abbreviated.ts'
import { briefWait } from '../brief-wait.ts'
import type { Drift } from '../drift.ts'
import { brokersText } from '../incidents/wording.ts'
import { isHarmless, lossOf, type RecordLoss } from '../loss/record-loss.ts'
import { type DeletedTopic, listDeletedTopics } from '../restore/deleted-topics.ts'
import type { Resources } from './declared.ts'
import { reservedTopicsOf } from './queue-names.ts'
import type { Draft } from './step.ts'

/** The cause of an incomplete list of deleted topics. */
type Doubt = Pick<Drift, 'reason' | 'remedy'>

/** Makes the creation of a kept topic a loss that needs consent, and warns if a client has already created the topic again. */
export async function checkKeptTopics(client: AdminClient, draft: Draft, { topics = [], queues = [] }: Resources): Promise<void> {
  const declared = [
    ...topics.map((it) => ({ ...it, kind: 'topic', parts: [it.name] })),
    ...queues.map((it) => ({ ...it, kind: 'queue', parts: [it.name, ...reservedTopicsOf(it.name)] })),
  ].filter((it) => it.ifExists === undefined && it.absent !== true)
  if (declared.length === 0) return
  const creations = new Map(
    draft.steps.flatMap((step, at) => (step.phase === 'layout' && step.action === 'create' ? [[step.name, { step, at }] as const] : [])),
  )
  const { kept, doubt } = await listKept(client)
  const unchecked = declared
    .filter(({ name, parts }) => creations.has(name) && !kept.some((it) => parts.includes(it.name)))
    .map((it) => it.name)
  if (doubt !== null && unchecked.length > 0 && (await keepsDeletedTopics(client))) reportUnchecked(draft, unchecked, doubt)
  for (const { kind, name, parts } of declared) {
    const own = parts.flatMap((part) => kept.find((it) => it.name === part) ?? [])
    if (own.length === 0) continue
    const creation = creations.get(name)
    const loss = keptLoss(`The new ${kind} ${name} will be empty, and lack`, own)
    if (creation === undefined) draft.warnings.push(...own.map(recreatedWarning))
    else draft.steps[creation.at] = { ...creation.step, lossSubject: `kept:${name}`, countLoss: () => Promise.resolve(loss) }
  }
}

/** The latest deletion comes first. Stray logs have no deadline, so they would block the name for ever. */
async function listKept(client: AdminClient): Promise<{ kept: DeletedTopic[]; doubt: Doubt | null }> {
  try {
    const { topics, unavailable } = await listDeletedTopics(client, undefined, briefWait(client))
    const kept = topics.filter((it) => (it.expiresAt ?? 0) > client.ports.clock.wall() && !isHarmless(countOf('', [it])))
    if (unavailable.length === 0) return { kept, doubt: null }
    const reason = `The list of deleted topics is incomplete for ${brokersText(unavailable)}.`
    return {
      kept,
      doubt: { reason, remedy: 'Run "odradek health", and start or repair a broker that is down or has an offline log directory.' },
    }
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    const isDenied = hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')
    const remedy = isDenied ? 'Give this login Describe on the cluster, or replace the brokers that run Kafka.' : 'Try again.'
    return { kept: [], doubt: { reason: error.message, remedy } }
  }
}

function countOf(effect: string, kept: readonly DeletedTopic[]): RecordLoss {
  const parts = kept.flatMap(({ name: topic, recordCounts }) =>
    recordCounts.map(({ partition, records }) =>
      records === null ? { topic, partition, records, reason: 'its log lists no offsets' } : { topic, partition, records },
    ),
  )
  return lossOf(effect, parts)
}

function keptLoss(effect: string, kept: readonly DeletedTopic[]): RecordLoss {
  const loss = countOf(effect, kept)
  const advice = kept.map(
    (it) =>
      `${keptUntil(it)} To get it back, first run "odradek topic restore ${it.name}". To erase it: "odradek topic delete ${it.name} --purge".`,
  )
  return { ...loss, message: [loss.message, ...advice].join(' ') }
}

/** Kafka keeps none. Its denial looks like that of a missing right, but it lacks the private APIs. */
async function keepsDeletedTopics(client: AdminClient): Promise<boolean> {
  return (await client.version(apis.describeMirrors)) !== undefined
}

/** Only a creation depends on the list, so the next run has no such drift. */
function reportUnchecked(draft: Draft, created: readonly string[], { reason, remedy }: Doubt): void {
  const names = abbreviated(created)
  draft.drift.push({
    kind: 'cluster',
    name: 'deleted-topics',
    reason: `Cannot check whether the brokers keep deleted records of ${names}. ${reason}`,
    remedy,
  })
  const advice = 'If this run reverts a deletion, ask an administrator at once to run "odradek topic restore NAME --keep-as OTHER".'
  draft.warnings.push(`${names} will start empty, even if the brokers keep a deleted topic of that name. ${advice}`)
}

function recreatedWarning(kept: DeletedTopic): string {
  const command = `odradek topic restore ${kept.name} --keep-as ${kept.name}-replaced`
  return `${keptUntil(kept)} The present topic of that name lacks its records. To get them back, run "${command}".`
}

function keptUntil({ name, expiresAt }: DeletedTopic): string {
  // The deadline can lie beyond the range of a date.
  const deadline: string | null = new Date(expiresAt ?? 0).toJSON()
  return `The brokers keep the deleted topic ${name}${deadline === null ? '' : ` until ${deadline}`}.`
}
