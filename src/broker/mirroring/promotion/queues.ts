// Checks that each queue is whole after a promotion.
import { owningLink } from '../../../metadata/mirror-settings.ts'
import { isNotice } from '../../../metadata/mirrors.ts'
import { type Finding, finding } from '../../../metadata/promotions.ts'
import { hasPendingTimers } from '../../../metadata/timer-topics.ts'
import { apis } from '../../../protocol/apis.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { queueLayoutIn } from '../../metadata/queues.ts'
import { oneAttempt } from '../sync/cluster-state.ts'
import { topicsOfLink } from '../sync/link-topics.ts'
import { queueSign } from '../sync/queue-settings.ts'
import type { SourceRound } from '../sync/round.ts'
import { localSideOf, planTopic } from '../sync/topic-plan.ts'
import { copyTopics } from '../sync/topic-sync.ts'

/** Copies the settings once more, because the periodic copy can be seconds old. Sends no request if the link has no queue. */
export async function queueFindings(round: SourceRound): Promise<Finding[]> {
  const { context, link, source, topics } = round
  const queues = topics.map((it) => it.name).filter((it) => queueSign(round, it, context.view.image.configs.ofTopic(it)) !== null)
  const names = new Set([...queues, ...queues.flatMap((it) => partsOf(context, it)).map((it) => it.topic)])
  const sources = [...names]
    .flatMap((it) => source.topics.get(it) ?? [])
    .filter((it) => planTopic(link, it, localSideOf(context, it.name)) === 'sync')
  const problems = (await copyTopics(round, sources)).filter((it) => !isNotice(it.problem))
  return [
    ...problems.map((it) => finding(it.problem === 'waiting' || it.topic === '' ? 'wait' : 'loss', it.problem, it.topic, it.detail)),
    ...(await newTimerTopics(round, queues)),
    ...splitQueues(round),
  ]
}

/** A first use can come between the round's list of topics and its fence. Only some of the source's brokers may know of it yet. */
async function newTimerTopics({ context, client, source }: SourceRound, queues: readonly string[]): Promise<Finding[]> {
  const unlisted = queues.filter((it) => hasPendingTimers(context.view.image, it) && !source.topics.has(timerTopicOf(it)))
  if (unlisted.length === 0) return []
  const body = { topics: unlisted.map((it) => ({ name: timerTopicOf(it) })), allowAutoTopicCreation: false }
  const responses = await Promise.all(source.brokers.map((id) => client.toBroker(id, apis.metadata, body, oneAttempt)))
  const created = responses.flatMap((it) => it.topics).find((it) => it.partitions.length > 0)
  return created === undefined ? [] : [finding('wait', 'topic-new', created.name ?? '', 'The link has yet to create the mirror topic.')]
}

/** A queue cannot write dead letters or delayed jobs to a topic that is a mirror here, or fenced on the source. */
function splitQueues({ context, link, topics }: SourceRound): Finding[] {
  const { image } = context.view
  const selected = new Set(topics.map((it) => it.name))
  const switches = (name: string): boolean =>
    selected.has(name) || (link.state === 'promoting' && owningLink(image, name)?.name === link.name)
  return topicsOfLink(image, link.name).flatMap(({ name }) =>
    partsOf(context, name).flatMap(({ kind, topic }) => {
      if ([name, topic].some((it) => owningLink(image, it) === null) || switches(name) === switches(topic)) return []
      return finding(
        'loss',
        'queue-incomplete',
        name,
        `The queue and its ${kind} topic ${topic} would be on different sites. Promote both.`,
      )
    }),
  )
}

function partsOf(context: SourceRound['context'], queue: string): { kind: string; topic: string }[] {
  const { deadLetterTopic, timerTopic } = queueLayoutIn(context.view.image, queue)
  const parts = { 'dead-letter': deadLetterTopic, timer: timerTopic }
  return Object.entries(parts).flatMap(([kind, topic]) => (topic === null ? [] : { kind, topic }))
}
