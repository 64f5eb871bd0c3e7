// Completes or cancels planned switches. See "Promotion" in docs/internals/mirroring.md.
import { quoted } from '../../../base/log-text.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { linkOf } from '../../../metadata/mirrors.ts'
import { type Finding, findingText, lossDigest, pauseLimitMs, withSeverity } from '../../../metadata/promotions.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { holdClients, redirectFindings, releaseAbandonedHold } from '../redirect/hold-clients.ts'
import { isExpected, problemOf, SourceError } from '../source-error.ts'
import { checkClusterId, readSource } from '../sync/cluster-state.ts'
import { type LinkTopic, refusalsOf, topicsOfLink, updateOf } from '../sync/link-topics.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { Round, SourceRound } from '../sync/round.ts'
import { copyTransactionalIds } from '../sync/source-transactions.ts'
import { type CheckDeps, checkPromotion, groupFindings, recordFindings, topicFindings } from './check.ts'
import { Drain } from './drain.ts'
import { fence, liftAbandonedFences, needsWritableSource, topicsToFence } from './fence.ts'
import { queueFindings } from './queues.ts'
import { endTransactions } from './transactions.ts'

/** The command starts a promotion only after a successful check, so the coordinator's own check should pass at once. */
const checkMsMax: Millis = 20_000
const reasonLengthMax = 500

/** Returns the obstacles to the next step. A step can be repeated. */
type Step = (round: SourceRound) => Promise<readonly LinkProblem[]> | readonly LinkProblem[]

/**
 * One attempt to switch a link's `promoting` topics. It ends with one decision of the controller: all become `stopped`, or all return to
 * `mirroring`. Only the second outcome lifts the fence, so the sites never both accept writes.
 */
export class Promotion {
  private readonly deps: CheckDeps
  private readonly versions: ReadonlyMap<string, number>
  private readonly drain = new Drain()
  private readonly startedAt: Millis
  private readonly attempt: Offset
  /** When the check passed, and writes began to stop. */
  private pausedAt: Millis | null = null
  private obstacle = 'A request to one of the clusters got no response.'
  private cancelReason: string | null = null

  constructor(round: Round, deps: CheckDeps, { isInherited = false } = {}) {
    this.deps = deps
    this.versions = new Map(round.topics.map((it) => [it.name, it.mirror.version]))
    this.startedAt = round.context.ports.clock.mono()
    this.attempt = round.context.view.appliedOffset
    // The age of the fence is unknown, and an operator may have lifted it while this cluster was down.
    if (isInherited && topicsToFence(round).length > 0) this.cancelReason = 'The link coordinator restarted or moved to another broker.'
  }

  /** False if the topics belong to a later attempt. */
  covers(topics: readonly LinkTopic[]): boolean {
    return topics.some((it) => this.versions.get(it.name) === it.mirror.version)
  }

  /** Every round starts at the first step, because the source can gain topics and partitions meanwhile. */
  private steps(): Step[] {
    return [
      (round) => this.check(round),
      (round) => holdClients(round, this.attempt),
      (round) => fence(round, this.attempt),
      (round) => endTransactions(round, this.elapsedMs(round)),
      (round) => this.drain.pending(round),
      (round) => this.copyOffsetsAndRecheck(round),
      switchTopics,
    ]
  }

  /** Runs the steps up to the first obstacle. */
  async advance(connecting: Promise<SourceRound>): Promise<readonly LinkProblem[]> {
    try {
      const round = await connecting
      for (const step of this.steps()) {
        if (this.cancelReason !== null) break
        const problems = await step(round)
        if (!this.covers(topicsOfLink(round.context.view.image, round.link.name))) return await undoLateStep(round)
        if (problems[0] === undefined) continue
        this.obstacle = problems[0].detail
        return problems
      }
      return []
    } catch (error) {
      if (isExpected(error)) this.obstacle = problemOf(error).detail
      if (problemOf(error).problem === 'not-authorized') this.cancelReason ??= this.obstacle
      throw error
    }
  }

  /** Runs beside `advance`, which a silent source can block. A promotion without a fence has no time limit. */
  async maybeCancel(round: Round): Promise<LinkProblem[]> {
    const limitMs = this.pausedAt === null ? checkMsMax : pauseLimitMs(round.link, round.topics)
    if (this.elapsedMs(round) >= limitMs && topicsToFence(round).length > 0)
      this.cancelReason ??= `It did not finish within ${(limitMs / 1000).toFixed(1)} s. ${this.obstacle}`
    return this.cancelReason === null ? [] : cancel(round, this.cancelReason.slice(0, reasonLengthMax))
  }

  private async check(round: SourceRound): Promise<LinkProblem[]> {
    if (this.pausedAt !== null) return this.obstaclesAmong(topicFindings(round, this.deps))
    const problems = this.evaluate(round, await checkPromotion(round, this.deps))
    if (problems.length === 0) this.pausedAt = round.context.ports.clock.mono()
    return problems
  }

  /** The duration of the check, and afterwards that of the pause. */
  private elapsedMs({ context }: Round): Millis {
    return context.ports.clock.mono() - (this.pausedAt ?? this.startedAt)
  }

  private async copyOffsetsAndRecheck(round: SourceRound): Promise<LinkProblem[]> {
    const [skipped, records, queues] = await Promise.all([
      copyFinalOffsets(round, this.deps.offsets),
      recordFindings(round),
      queueFindings(round),
      copyTransactionalIds(round, { isFinal: true }),
    ])
    return this.evaluate(round, [
      ...topicFindings(round, this.deps),
      ...records,
      ...queues,
      ...(await redirectFindings(round)),
      ...groupFindings(skipped),
    ])
  }

  /** Takes the findings of a complete check, and cancels unless the operator has accepted exactly their losses. */
  private evaluate({ link }: Round, findings: readonly Finding[]): LinkProblem[] {
    const obstacles = this.obstaclesAmong(findings)
    const losses = withSeverity(findings, 'loss')
    if (obstacles.length === 0 && losses.length > 0 && lossDigest(losses) !== link.acceptedLosses)
      this.cancelReason ??= `It would lose data that --allow-loss has not accepted: ${losses.map(findingText).join(' ')}`
    return obstacles
  }

  private obstaclesAmong(findings: readonly Finding[]): LinkProblem[] {
    const [blocker] = withSeverity(findings, 'blocker')
    if (blocker !== undefined) this.cancelReason ??= findingText(blocker)
    return withSeverity(findings, 'wait').map(waitingFor)
  }
}

/** No broker lists a group whose coordinator is offline or moves during the listing. */
export async function copyFinalOffsets(round: SourceRound, offsets: Pick<CheckDeps['offsets'], 'copy'>): Promise<readonly LinkProblem[]> {
  if (round.link.groups.length === 0) return []
  const coordinators = async () => (await round.client.metadata([OFFSETS_TOPIC])).topics.flatMap((it) => it.partitions)
  const epochs = new Map((await coordinators()).map((it) => [it.partitionIndex, it.leaderEpoch]))
  const skipped = await offsets.copy(round, { isFinal: true })
  if ((await coordinators()).some((it) => it.leaderId < 0 || it.leaderEpoch !== epochs.get(it.partitionIndex)))
    throw new SourceError('waiting', "The promotion waits for the source's group coordinators.")
  return skipped
}

/** A step can hold or fence the source after the cleanup of its cancelled promotion. The next periodic cleanup would be seconds later. */
async function undoLateStep(late: SourceRound): Promise<LinkProblem[]> {
  const { image } = late.context.view
  const link = linkOf(image, late.link.name)
  const topics = topicsOfLink(image, late.link.name).filter(needsWritableSource)
  if (link === null || topics.length === 0) return []
  const round = { ...late, link, topics, source: await readSource(late.client, null) }
  checkClusterId(link, round.source)
  const stillFenced = await liftAbandonedFences(round)
  await releaseAbandonedHold(round)
  return stillFenced
}

async function switchTopics({ context, link, topics }: Round): Promise<LinkProblem[]> {
  const updates = topics.map((it) => updateOf(it.name, it.mirror, 'promoted'))
  return refusalsOf(await context.updateTopics({ link: link.name, topics: updates, isAtomic: true }))
}

/** The controller cancels the promotion of all topics with that of the first. */
async function cancel({ context, link, topics }: Round, detail: string): Promise<LinkProblem[]> {
  const updates = topics.slice(0, 1).map((it) => ({ ...updateOf(it.name, it.mirror, 'cancelled'), detail }))
  const response = await context.updateTopics({ link: link.name, topics: updates })
  if (response.topics[0]?.errorCode === ErrorCode.NONE)
    context.ports.log.write('warn', 'mirror-promotion-cancelled', `Cancelled the promotion of link ${link.name}: ${quoted(detail)}`, {
      link: link.name,
    })
  return refusalsOf(response)
}

/** Omits the subject, because every user who may describe the cluster sees the problems of a whole link. */
function waitingFor({ detail }: Finding): LinkProblem {
  return { topic: '', problem: 'waiting', detail }
}
