// Finds everything that prevents or delays a promotion, or that it would leave behind. It changes nothing on the source.
import { sleep } from '../../../base/time-slices.ts'
import { type Millis, type Offset, partitionName } from '../../../base/units.ts'
import { isFetching, isNotice, isSwitched, mirrorOf } from '../../../metadata/mirrors.ts'
import { type Finding, finding, gapFindings, pauseLimitMs, withSeverity } from '../../../metadata/promotions.ts'
import { redirectFindings } from '../redirect/hold-clients.ts'
import { isExpected, problemOf } from '../source-error.ts'
import { isSourceOf, readEndOffsets, type ReplicaView } from '../sync/cluster-state.ts'
import { type LinkTopic, partitionsOf, topicsOfLink } from '../sync/link-topics.ts'
import { findMissingRecords } from '../sync/missing-records.ts'
import type { OffsetSync } from '../sync/offset-sync.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { SourceRound } from '../sync/round.ts'
import { localSideOf, planTopic, selectsTopic } from '../sync/topic-plan.ts'
import { copiedOffset, readLocalLeaders } from './drain.ts'
import { foreignFenceId, topicsToFence } from './fence.ts'
import { queueFindings } from './queues.ts'
import { transactionFindings } from './transactions.ts'

/** The mirror must reach the source's present end within this share of the pause limit. */
const catchUpShare = 0.2
/** Below the timeout of the command's request. */
const catchUpMsMax: Millis = 10_000
const catchUpPollMs: Millis = 100

export interface CheckDeps {
  readonly offsets: OffsetSync
  /** The latest problems of the link coordinator's jobs. */
  readonly problems: () => readonly LinkProblem[]
}

/** The round has the topics to promote. Its link is `promoting` if the whole link is to be promoted. */
export async function checkPromotion(round: SourceRound, deps: CheckDeps): Promise<Finding[]> {
  const findings = topicFindings(round, deps)
  if (withSeverity(findings, 'blocker').length > 0) return findings
  const checks = [
    redirectFindings(round),
    lagFindings(round).then(async (lags) => [...lags, ...(await recordFindings(round))]),
    deps.offsets.copy(round).then(groupFindings),
    transactionFindings(round),
    queueFindings(round),
  ]
  return [...findings, ...(await Promise.all(checks.map((it) => it.catch(failedCheck)))).flat(), ...problemNotes(deps)]
}

export function failedCheck(error: unknown): Finding[] {
  if (!isExpected(error)) throw error
  const { problem, detail } = problemOf(error)
  return [finding(problem === 'not-authorized' ? 'blocker' : 'wait', problem, '', detail)]
}

export function topicFindings(round: SourceRound, deps: CheckDeps): Finding[] {
  const { context, link } = round
  const isWholeLink = link.state === 'promoting'
  const topics = isWholeLink ? topicsOfLink(context.view.image, link.name).filter((it) => !isSwitched(it.mirror)) : round.topics
  return [
    ...fenceBlockers(round),
    ...topics.flatMap((it) => topicBlocker(round, it) ?? []),
    ...(isWholeLink ? topicsLeftBehind(round, deps) : []),
  ]
}

function fenceBlockers(round: SourceRound): Finding[] {
  const topics = topicsToFence(round)
  if (topics.length === 0) return []
  if (round.source.mirrorStates === 'denied')
    return [finding('blocker', 'not-authorized', '', "The link's user needs Describe on the source cluster.")]
  if (round.source.mirrorStates === 'unsupported')
    return [finding('blocker', 'cannot-fence', '', 'This source cannot be made read-only. Stop its producers, and pass --source-stopped.')]
  return topics.flatMap((topic) => {
    const blocker = (detail: string) => finding('blocker', 'cannot-fence', topic.name, detail)
    const id = foreignFenceId(round, topic)
    if (id !== null) return blocker(`The source topic is fenced by ${id}. Unfence it if that switch was abandoned.`)
    const state = round.source.topics.get(topic.name)?.mirror?.state ?? 'stopped'
    return state === 'stopped' || state === 'fenced' ? [] : blocker('The source topic is itself a mirror. Promote it there first.')
  })
}

function topicBlocker({ source }: SourceRound, topic: LinkTopic): Finding | null {
  const { name, mirror } = topic
  if (!isFetching(mirror))
    return finding(
      'blocker',
      mirror.problem || mirror.state,
      name,
      `The topic is in the state ${mirror.state}. Resume it first, or select other topics.`,
    )
  // A broker of the source can be behind. If the topic is really gone, the mirror fails.
  return isSourceOf(topic, source.topics.get(name))
    ? null
    : finding('wait', 'source-topic-missing', name, "The source does not list the topic for the link's user.")
}

function topicsLeftBehind({ context, link, source }: SourceRound, deps: CheckDeps): Finding[] {
  const problems = new Map(
    deps
      .problems()
      .filter((it) => it.problem !== 'waiting' && !isNotice(it.problem))
      .map((it) => [it.topic, it]),
  )
  return [...source.topics].flatMap(([name, topic]) => {
    const local = localSideOf(context, name)
    if (local.mirror?.link === link.name) return []
    if (!selectsTopic(link, topic, local))
      return finding('note', 'topic-not-selected', name, 'The link does not select the topic, so it stays on the source.')
    const plan = planTopic(link, topic, local)
    const cause = typeof plan === 'string' ? problems.get(name) : plan
    if (cause === undefined) return finding('wait', 'topic-new', name, 'The link has yet to create the mirror topic.')
    // The records of a topic that the source mirrors from this cluster are here already.
    const isLocal = cause.problem === 'loop' && topic.mirror?.sourceClusterId === context.identity.clusterId
    return finding(isLocal ? 'note' : 'loss', 'topic-skipped', name, cause.detail)
  })
}

/** A group that the link does not select is left behind by the operator's choice. */
export function groupFindings(skipped: readonly LinkProblem[]): Finding[] {
  return skipped.map((it) => finding(it.problem === 'group-skipped' ? 'loss' : 'note', it.problem, it.group ?? it.topic, it.detail))
}

export async function recordFindings(round: SourceRound): Promise<Finding[]> {
  const [leaders, compared] = await Promise.all([readLocalLeaders(round), findMissingRecords(round)])
  const missing = compared.map((it) => finding(it.problem === 'waiting' ? 'wait' : 'loss', it.problem, it.topic, it.detail))
  const unknown = round.topics.flatMap(partitionsOf).flatMap(({ topic, partition }) => {
    const name = partitionName(topic, partition)
    const leader = leaders.get(name)
    if (leader === undefined) return finding('wait', 'no-leader', name, 'The partition has no leader on this cluster.')
    if (leader.sourceHighWatermark < 0)
      return finding('wait', 'not-fetched', name, leader.detail || 'The leader has yet to reach the source.')
    return []
  })
  const gaps = round.topics.flatMap(({ name, mirror }) => gapFindings(name, mirrorOf(round.context.view.image, name) ?? mirror))
  return [...unknown, ...missing, ...gaps]
}

/** Measures the time to catch up, which neither a count of records nor their timestamps can predict. */
async function lagFindings(round: SourceRound): Promise<Finding[]> {
  const { clock } = round.context.ports
  const topics = topicsToFence(round).map((it) => round.source.topics.get(it.name) ?? it)
  const ends = await readEndOffsets(round.client, topics.flatMap(partitionsOf))
  const names = topics.flatMap(partitionsOf).map((it) => partitionName(it.topic, it.partition))
  const deadline = clock.mono() + Math.min(catchUpMsMax, catchUpShare * pauseLimitMs(round.link, topics))
  for (;;) {
    const leaders = await readLocalLeaders(round)
    const findings = names.flatMap((name) => lagFinding(name, ends.get(name), leaders.get(name)) ?? [])
    if (findings.length === 0 || clock.mono() >= deadline) return findings
    await sleep(clock, catchUpPollMs)
  }
}

function lagFinding(name: string, end: Offset | undefined, leader: ReplicaView | undefined): Finding | null {
  if (end === undefined) return finding('wait', 'no-leader', name, 'The partition has no leader on the source.')
  const lag = end - (leader === undefined ? 0 : copiedOffset(leader))
  return lag <= 0
    ? null
    : finding('wait', 'lag', name, `The mirror is too far behind, with a lag of ${lag}. ${leader?.detail ?? ''}`.trimEnd())
}

function problemNotes(deps: CheckDeps): Finding[] {
  const skipped = deps.problems().filter((it) => it.problem === 'acl-skipped' || it.problem === 'setting-skipped')
  return skipped.map((it) => finding('note', it.problem, it.group || it.topic, it.detail))
}
