// Names the source's open transactions, and ends those that hold up a promotion.
import { quoted } from '../../../base/log-text.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { type Finding, finding } from '../../../metadata/promotions.ts'
import { apis } from '../../../protocol/apis.ts'
import { oneAttempt } from '../sync/cluster-state.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { SourceRound } from '../sync/round.ts'
import { openTransactions } from '../sync/source-transactions.ts'
import { topicsToFence } from './fence.ts'

/** The time for producers to commit the transactions whose records precede the fence. */
const graceMs: Millis = 1_000

export async function transactionFindings(round: SourceRound): Promise<Finding[]> {
  const abortable = await abortableTransactions(round, { abort: false })
  const outlook = abortable === null ? 'cannot abort it, and waits for it' : 'aborts it unless it ends first'
  return (abortable ?? (await listedTransactions(round))).map(({ transactionalId, ageMs }) =>
    finding('note', 'open-transaction', transactionalId, `Open for ${(ageMs / 1000).toFixed(1)} s. The promotion ${outlook}.`),
  )
}

/** Returns the transactions that have yet to end. `pausedMs` is the time since writes began to stop. */
export async function endTransactions(round: SourceRound, pausedMs: Millis): Promise<LinkProblem[]> {
  const abortable = await abortableTransactions(round, { abort: round.link.redirects || pausedMs >= graceMs })
  // A source that cannot abort, such as Kafka, may keep starting transactions. Those must not hold up the promotion.
  const open = abortable ?? (await listedTransactions(round)).filter((it) => it.ageMs > Math.max(pausedMs, graceMs))
  return open.map(({ transactionalId, topics }) => ({
    topic: round.topics.find((it) => topics.includes(it.name))?.name ?? '',
    problem: 'waiting',
    detail: `The transaction of ${quoted(transactionalId)} is still open on the source.`,
  }))
}

/** Null if the source is not fenced, or cannot abort. A redirect moves every producer, so it includes every transaction. */
async function abortableTransactions(round: SourceRound, options: { readonly abort: boolean }) {
  if (topicsToFence(round).length < round.topics.length) return null
  return openTransactions(round.client, round.link.redirects ? null : round.topics.map((it) => it.name), options)
}

/** Uses Kafka's APIs, which omit the transactional ids that the link's user may not describe. */
async function listedTransactions({ context, client, source, topics }: SourceRound) {
  if ((await client.version(apis.listTransactions)) === undefined) return []
  const names = new Set(topics.map((it) => it.name))
  const readBroker = async (broker: NodeId) => {
    const listed = await client.toBroker(broker, apis.listTransactions, { stateFilters: ['Ongoing'], producerIdFilters: [] }, oneAttempt)
    const transactionalIds = listed.transactionStates.map((it) => it.transactionalId)
    if (transactionalIds.length === 0) return []
    return (await client.toBroker(broker, apis.describeTransactions, { transactionalIds }, oneAttempt)).transactionStates
  }
  return (await Promise.all(source.brokers.map(readBroker)))
    .flat()
    .map((it) => ({
      transactionalId: it.transactionalId,
      ageMs: Math.max(0, context.ports.clock.wall() - it.transactionStartTimeMs),
      topics: it.topics.map(({ topic }) => topic).filter((name) => names.has(name)),
    }))
    .filter((it) => it.topics.length > 0)
}
