import { check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { checkMirrorStatesAllowed, isSourceOf } from '../sync/cluster-state.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { SourceRound } from '../sync/round.ts'
import { openTransactions } from '../sync/source-transactions.ts'
import { releaseAbandonedHold } from './hold-clients.ts'
import { releaseSource } from './requests.ts'

/** Fences the source after a failover. It ends with its first success, so that it cannot undo a later `mirror unfence`. */
export async function fenceSource(round: SourceRound): Promise<LinkProblem[]> {
  const { context, link, source, client } = round
  checkMirrorStatesAllowed(source)
  if (source.mirrorStates === 'unsupported')
    return [
      {
        topic: '',
        problem: 'fence-unsupported',
        detail: 'The old source runs Kafka, which cannot be fenced. Stop its producers, and delete the link.',
      },
    ]
  const outdated = round.topics.filter((topic) => {
    const original = source.topics.get(topic.name)
    const mirror = original?.mirror ?? null
    // A higher promotion epoch means that the topic was switched back since.
    return (
      isSourceOf(topic, original) &&
      (mirror === null || (['stopped', 'fenced'].includes(mirror.state) && mirror.promotionEpoch < topic.mirror.promotionEpoch))
    )
  })
  const writable = outdated.filter(({ name }) => source.topics.get(name)?.mirror?.state !== 'fenced')
  const response = await client.toController(apis.alterMirror, {
    operation: 'fence',
    link: '',
    fencedBy: `failover:${context.identity.clusterId}:${link.name}`,
    topics: writable.map(({ name }) => ({ name })),
  })
  for (const it of [response, ...response.topics]) check(it.errorCode, "fence the old source's topics", it.errorMessage)
  // The fence admits transaction markers. A commit there would report records as stored that this site has aborted.
  const names = outdated.map((it) => it.name)
  await openTransactions(client, names, { abort: true })
  await releaseAbandonedHold(round)
  await releaseSource(round)
  return []
}
