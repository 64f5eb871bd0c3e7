// A redirect's part in a promotion: its check, the hold, and the release after a cancellation.
import type { Millis, Offset } from '../../../base/units.ts'
import { isMirrorable, matchesTopic, mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import { linkOf, mirrorOf } from '../../../metadata/mirrors.ts'
import { type Finding, finding } from '../../../metadata/promotions.ts'
import { redirectOf, type RedirectPhase } from '../../../metadata/redirect.ts'
import { hasPendingTimers } from '../../../metadata/timer-topics.ts'
import { hasCode } from '../../../network/client/admin-error.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { Redirect } from '../../../protocol/messages/redirects.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { fencePrefix, needsWritableSource } from '../promotion/fence.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { SourceRound } from '../sync/round.ts'
import { compareListeners, listenersOf, matchingListener } from './compare-sites.ts'
import { profileOf } from './profile.ts'
import { alterRedirect, isOwn, pollMs, readProfiles, syncBroker } from './requests.ts'
import { withBrokers } from './routes.ts'

/** A busy kafkajs producer starts a call within this time. */
const drainMsMin: Millis = 200
const phaseMsMax: Millis = 1_500

/** The reasons why the source's clients could not follow. */
export async function redirectFindings(round: SourceRound): Promise<Finding[]> {
  const { context, link, source } = round
  const blocker = (detail: string, topic = '') => finding('blocker', 'cannot-redirect', topic, detail)
  if (link.state !== 'promoting' && redirectOf(context.view.image)?.clusterId === link.sourceClusterId)
    return [blocker('This cluster sends all its clients to the source. Promote the whole link, or end that with "odradek mirror unfence".')]
  if (!link.redirects) return []
  const profiles = await readProfiles(round).catch((error: unknown) => {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return null
    throw error
  })
  if (profiles === null) return [blocker('The source cannot redirect clients, because it runs Kafka. Promote without --redirect.')]
  if (source.redirect !== null && (source.redirect.phase === 'steering' || !isOwn(round, source.redirect)))
    return [
      blocker(
        `The source already redirects its clients to cluster ${source.redirect.clusterId}. End that there with "odradek mirror unfence".`,
      ),
    ]
  const { image } = context.view
  // The promotion waits for such a topic.
  const isNew = (name: string): boolean => source.topics.has(name) && matchesTopic(link, name) && image.topics.byName(name) === undefined
  const names = [...new Set(profiles.flatMap((it) => it.topics))]
  const reserved = names.filter((it) => it.startsWith('__') && !isInternalTopic(it))
  const left = names.filter((it) => isMirrorable(it) && mirrorOf(image, it)?.link !== link.name && !isNew(it))
  // A queue's first use creates its timer topic, which the link then adds even if no pattern matches it.
  const unusedQueues = round.topics.map((it) => it.name).filter((it) => hasPendingTimers(image, it))
  const newTimers = new Set(unusedQueues.map(timerTopicOf).filter((it) => mayMirrorTopic(link, it, { isPartOfQueue: true })))
  return [
    ...left.map((it) =>
      newTimers.has(it)
        ? finding('wait', 'topic-new', it, 'The link has yet to create the mirror topic.')
        : blocker('The link does not mirror the topic, but a redirect moves all clients. Mirror it, or delete it on the source.', it),
    ),
    ...reserved.map((it) =>
      finding('loss', 'topic-left-behind', it, 'A link cannot mirror a topic with this name, but its clients will move.'),
    ),
    ...compareListeners(listenersOf(profiles), profileOf(context.view, []).listeners).map((it) =>
      finding(it.severity, 'listener-differs', '', it.detail),
    ),
  ]
}

/**
 * Returns no problem once every broker of the source holds its clients' writes and commits, and has completed the earlier ones (M-18).
 * It precedes the fence, whose new leader epoch would fail appended records, so that their producers would send them again.
 */
export async function holdClients(round: SourceRound, attempt: Offset): Promise<LinkProblem[]> {
  const { context, link, source, client } = round
  if (!link.redirects) return []
  const own = profileOf(context.view, []).listeners
  const pairs = listenersOf(await readProfiles(round)).flatMap((it) => {
    const target = matchingListener(it, own)?.name
    return target === undefined ? [] : [{ name: it.name, target }]
  })
  const listeners = withBrokers(pairs, context.view.image.brokers.all())
  const inPhase = (phase: RedirectPhase): Redirect => ({
    clusterId: context.identity.clusterId,
    link: link.name,
    attempt,
    phase,
    listeners,
  })
  if (source.redirect?.phase !== 'holding') {
    await enter(round, inPhase('draining'))
    await client.sleep(drainMsMin)
  }
  if (await enter(round, inPhase('holding'))) return []
  return [{ topic: '', problem: 'waiting', detail: "The promotion waits for the source's brokers to complete their clients' writes." }]
}

/** Lets the clients of a cancelled promotion continue. The source keeps the hold until the fences are lifted, because their error is final. */
export async function releaseAbandonedHold(round: SourceRound): Promise<void> {
  const { redirect } = round.source
  if (redirect === null || redirect.phase === 'steering' || !isOwn(round, redirect) || round.link.redirects) return
  // Only metadata from after the start of the promotion proves that it has ended.
  const { image, appliedOffset } = round.context.view
  if (appliedOffset <= redirect.attempt || linkOf(image, round.link.name)?.redirects === true) return
  const topics = round.topics.filter(needsWritableSource).map(({ name }) => ({ name }))
  await alterRedirect(round, 'end-redirect', redirect, { fencedBy: fencePrefix(round), topics })
}

/** Returns whether all brokers have completed the phase in time. */
async function enter(round: SourceRound, redirect: Redirect): Promise<boolean> {
  const { clock } = round.context.ports
  await alterRedirect(round, 'redirect', redirect)
  for (const deadline = clock.mono() + phaseMsMax; clock.mono() < deadline; await round.client.sleep(pollMs)) {
    const brokers = await Promise.all(round.source.brokers.map((it) => syncBroker(round, it)))
    if (brokers.every((it) => it.redirect?.phase === redirect.phase && it.redirect.attempt >= redirect.attempt && !it.isBusy)) return true
  }
  return false
}
