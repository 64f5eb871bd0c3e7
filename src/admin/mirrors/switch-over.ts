// Makes mirror topics writable. The cluster completes a switch by itself, so these functions only start it and wait.
import { type Millis, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { type Finding, findingText, gapFindings, lossDigest, withSeverity } from '../../metadata/promotions.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { awaitMirrors, type WaitOptions } from './await-mirrors.ts'
import { describeMirrors, type LinkDescription, type MirrorPartition, type MirrorTopic, selectLink } from './describe-mirrors.ts'
import { checkPromotion, type PromotionChoices, refusalOf } from './promotion-check.ts'
import { awaitSteering } from './redirects.ts'
import { alterMirror, inspectSource, named } from './requests.ts'
import { withWholeQueues } from './selected-topics.ts'
import { awaitFence, checkTopicsNeedNoFence, requestFence, type SourceFence } from './source-fence.ts'

const recheckPauseMs: Millis = 500
const unfenceWaitMs: Millis = 5_000

export interface SwitchOptions extends WaitOptions {
  /** Default: the link and all its topics. */
  readonly topics?: readonly string[] | undefined
}

export interface FailoverOptions extends SwitchOptions {
  /** False in a drill, so that the source keeps accepting writes. Default: true. */
  readonly fencesSource?: boolean | undefined
}

export interface FailedOverPartition extends TopicPartition, Pick<MirrorPartition, 'switchOffset' | 'aborted'> {
  /** The source's last known end. Null if the leader had not reached the source. */
  readonly sourceHighWatermark: Offset | null
  /** A lower bound, because the source may have accepted more records since the last contact. */
  readonly missingRecords: number | null
  /** Records that the source accepted in this time before the failover may be missing. */
  readonly lagMs: Millis | null
}

export interface FailoverReport {
  readonly topics: readonly string[]
  readonly sourceFence: SourceFence
  readonly offsetsAgeMs: Millis | null
  readonly partitions: readonly FailedOverPartition[]
  /** The groups, topics and records that the link was not copying. */
  readonly skipped: LinkDescription['problems']
}

export interface PromoteOptions extends SwitchOptions, PromotionChoices {
  /** Receives the findings of the last check, also if they forbid the promotion, and later the gaps that followed that check. */
  readonly onFindings?: (findings: readonly Finding[]) => void
  /** Rejects to prevent the promotion. */
  readonly confirm?: () => Promise<void>
}

export async function promote(
  client: AdminClient,
  name: string,
  chosen: PromoteOptions = {},
): Promise<{ topics: string[]; findings: Finding[] }> {
  const options = { ...chosen, topics: await withWholeQueues(client, name, chosen.topics) }
  const { topics: names, isSourceStopped = false, redirects = false, pauseMsMax = 0 } = options
  const earlierSwitches = await awaitEarlierPromotion(client, name, options)
  const findings = await awaitReady(client, name, options)
  options.onFindings?.(findings)
  const refusal = refusalOf(findings, options)
  if (refusal !== null) throw refusal
  await options.confirm?.()
  const versions = new Map(selectLink(await describeMirrors(client), name, names).topics.map((it) => [it.name, it.version]))
  const settings = { isSourceStopped, redirects, pauseMsMax, acceptedLosses: lossDigest(findings) }
  await alterMirror(client, { operation: 'promote', link: name, topics: named(names), ...settings })
  const isCancelled = (it: MirrorTopic): boolean =>
    ['mirroring', 'paused', 'failed'].includes(it.state) && it.version > (versions.get(it.name) ?? Infinity)
  const { link, topics } = await awaitWritable(client, name, options, isCancelled)
  if (topics.some(isCancelled)) throw await cancellationError(client, link, topics.filter(isCancelled))
  const switched = topics.filter((it) => it.state === 'stopped')
  const failedOver = switched.filter((it) => !it.wasPromoted && it.switchNumber > (earlierSwitches.get(it.name) ?? 0))
  if (failedOver.length > 0) throw failedOverError(link, failedOver)
  const known = new Set(findings.map(findingText))
  const lateGaps = switched.flatMap((it) => gapFindings(it.name, it)).filter((it) => !known.has(findingText(it)))
  options.onFindings?.(lateGaps)
  if (redirects) await awaitSteering(client, link)
  return { topics: switched.map((it) => it.name), findings: [...findings, ...lateGaps] }
}

function failedOverError(link: LinkDescription, topics: readonly MirrorTopic[]): AdminError {
  const names = topics.map((it) => it.name).join(', ')
  return new AdminError(
    'INVALID_REQUEST',
    `A failover interrupted the promotion of link ${link.name}. These topics are writable here, but may lack records and group offsets: ${names}. ` +
      'The source may still accept writes. "odradek mirror failback" on the source sets the missing records aside.',
  )
}

/** Waits briefly for the end of the fence and the hold, because the operator must know whether any site accepts writes. */
async function cancellationError(client: AdminClient, link: LinkDescription, topics: readonly MirrorTopic[]): Promise<AdminError> {
  const failed = topics.find((it) => it.state === 'failed')
  const reason = failed === undefined ? topics[0]?.detail : `Topic ${failed.name} failed (${failed.problem}): ${failed.detail}`
  const names = new Set(topics.map((it) => it.name))
  const isFenced = async () => {
    const source = await inspectSource(client, link)
    return source.redirectPhase !== '' || source.topics.some((it) => names.has(it.name) && it.mirror?.state === 'fenced')
  }
  const mayBeFenced = await client
    .retrying({ timeoutMs: unfenceWaitMs }, isFenced, (it) => it)
    .catch((error: unknown) => {
      if (error instanceof AdminError) return true
      throw error
    })
  const outcome = mayBeFenced
    ? 'The source may refuse writes until the link reaches it, or until you run "odradek mirror unfence" there.'
    : 'The source accepts writes.'
  return new AdminError('INVALID_REQUEST', `The promotion of link ${link.name} was cancelled. ${outcome} ${reason ?? ''}`.trimEnd())
}

/** The promotion of an interrupted command may still succeed or be cancelled. Returns each topic's `switchNumber` before the wait. */
async function awaitEarlierPromotion(client: AdminClient, name: string, options: PromoteOptions): Promise<Map<string, number>> {
  const switches = new Map<string, number>()
  await awaitMirrors(client, { ...options, topics: null }, (all) => {
    const { link, topics } = selectLink(all, name, options.topics)
    for (const it of topics) if (!switches.has(it.name)) switches.set(it.name, it.switchNumber)
    const running = topics.filter((it) => it.state === 'promoting' && it.isSourceStopped === (options.isSourceStopped ?? false))
    return running.map((it) => pendingReason(link, it))
  })
  return switches
}

/** Repeats the check until the promotion can start or is forbidden. The source accepts writes meanwhile. */
async function awaitReady(client: AdminClient, name: string, options: PromoteOptions): Promise<Finding[]> {
  const { clock } = client.ports
  const deadline = clock.mono() + (options.waitMs ?? Infinity)
  for (;;) {
    const findings = await checkPromotion(client, name, options)
    const [awaited] = withSeverity(findings, 'wait')
    if (awaited === undefined || refusalOf(findings, options) !== null) return findings
    if (clock.mono() >= deadline) throw new AdminError('REQUEST_TIMED_OUT', `Timed out: ${findingText(awaited)} Nothing was changed.`)
    options.onProgress?.(`Waiting to start: ${findingText(awaited)}`)
    await client.sleep(recheckPauseMs)
  }
}

export async function failover(client: AdminClient, name: string, chosen: FailoverOptions = {}): Promise<FailoverReport> {
  const options = { ...chosen, topics: await withWholeQueues(client, name, chosen.topics) }
  const { link, topics } = selectLink(await describeMirrors(client), name, options.topics)
  const { fencesSource = true } = options
  const isWholeLink = (options.topics ?? []).length === 0
  if (fencesSource && !isWholeLink) checkTopicsNeedNoFence(topics)
  await alterMirror(client, { operation: 'failover', link: name, topics: named(options.topics) })
  // A partition without a leader must not delay the fence.
  if (isWholeLink) await requestFence(client, link, fencesSource)
  const switched = (await awaitWritable(client, name, options)).topics.filter((it) => it.state === 'stopped')
  return {
    topics: switched.map((it) => it.name),
    sourceFence: fencesSource && isWholeLink ? await awaitFence(client, name) : 'skipped',
    offsetsAgeMs: link.offsetsAgeMs,
    partitions: lossesOf(topics, switched),
    skipped: skippedBy(link, options.topics),
  }
}

/** The names that accept the losses of a failover, as for a promotion. Any topic that still follows may lack the source's latest records. */
export async function failoverLossSubjects(client: AdminClient, name: string, chosen: SwitchOptions['topics']): Promise<string[]> {
  const names = await withWholeQueues(client, name, chosen)
  const { link, topics } = selectLink(await describeMirrors(client), name, names)
  const following = topics.filter((it) => it.state !== 'stopped' && it.state !== 'fenced').map((it) => it.name)
  const skipped = link.state === 'stopped' ? [] : skippedBy(link, names)
  const incomplete = [...following, ...skipped.filter((it) => it.group === '' && it.topic !== '').map((it) => it.topic)]
  return [...incomplete.map((it) => `incomplete:${it}`), ...(skipped.some((it) => it.group !== '') ? ['skipped:groups'] : [])]
}

/** Omits the problems of the connection, which a failover expects. */
function skippedBy({ problems }: LinkDescription, names: readonly string[] = []): LinkDescription['problems'] {
  const isSelected = (topic: string): boolean => topic === '' || names.length === 0 || names.includes(topic)
  return problems.filter((it) => isSelected(it.topic) && it.problem !== 'waiting' && it.problem !== 'source-unreachable')
}

export function lossesOf(before: readonly MirrorTopic[], after: readonly MirrorTopic[]): FailedOverPartition[] {
  const earlier = new Map(before.map((it) => [it.name, it.partitions]))
  return after.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, switchOffset, aborted }) => {
      const { sourceHighWatermark = null, lagMs = null } = earlier.get(topic)?.[partition] ?? {}
      const missingRecords = sourceHighWatermark === null || switchOffset === null ? null : Math.max(0, sourceHighWatermark - switchOffset)
      return { topic, partition, switchOffset, sourceHighWatermark, missingRecords, lagMs, aborted }
    }),
  )
}

async function awaitWritable(
  client: AdminClient,
  name: string,
  options: SwitchOptions,
  isCancelled: (topic: MirrorTopic) => boolean = () => false,
): Promise<ReturnType<typeof selectLink>> {
  const mirrors = await awaitMirrors(client, { ...options, topics: null, includeEpochs: true }, (all) => {
    const { link, topics } = selectLink(all, name, options.topics)
    if (topics.some(isCancelled)) return []
    return topics.flatMap((topic) => {
      // A fenced topic belongs to a later switch, away from this cluster.
      if (topic.state === 'fenced') return []
      if (topic.state === 'stopped') return unwritablePartitions(topic)
      return pendingReason(link, topic)
    })
  })
  return selectLink(mirrors, name, options.topics)
}

function unwritablePartitions({ name, partitions }: MirrorTopic): string[] {
  return partitions
    .filter((it) => !it.isReady)
    .map((it) => `Partition ${partitionName(name, it.partition)} ${it.leader === null ? 'has no leader' : 'is not writable yet'}.`)
}

export function pendingReason({ problems }: LinkDescription, { name, state }: MirrorTopic): string {
  const problem = problems.find((it) => it.topic === name) ?? problems.find((it) => it.topic === '')
  return `Topic ${name} is ${state}. ${problem?.detail ?? ''}`.trimEnd()
}
