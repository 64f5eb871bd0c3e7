// Sets and lifts the fence that stops writes to the source's topics.
import type { Offset } from '../../../base/units.ts'
import { brokerError, check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Redirect } from '../../../protocol/messages/redirects.ts'
import { problemOf } from '../source-error.ts'
import type { LinkTopic } from '../sync/link-topics.ts'
import type { LinkProblem } from '../sync/problems.ts'
import type { Round, SourceRound } from '../sync/round.ts'

export function topicsToFence({ topics }: Pick<Round, 'topics'>): LinkTopic[] {
  return topics.filter((it) => !it.mirror.isSourceStopped)
}

/** The mirror state's version follows, so that a late request to lift the fence of a cancelled promotion cannot lift that of the next one. */
export function fencePrefix({ context, link }: Round): string {
  return `promote:${context.identity.clusterId}:${link.name}:`
}

export function fenceIdOf(round: Round, { mirror }: LinkTopic): string {
  return `${fencePrefix(round)}${mirror.version}`
}

function currentFenceId({ source }: SourceRound, { name }: LinkTopic): string {
  const mirror = source.topics.get(name)?.mirror
  return mirror?.state === 'fenced' ? mirror.fencedBy : ''
}

/** Identifies another switch that has fenced the source topic. */
export function foreignFenceId(round: SourceRound, topic: LinkTopic): string | null {
  const id = currentFenceId(round, topic)
  return id === '' || id.startsWith(fencePrefix(round)) ? null : id
}

/** In a redirect, the source accepts the fence only while it holds its clients for this `attempt`. */
export function fence(round: SourceRound, attempt: Offset): Promise<LinkProblem[]> {
  const { context, link } = round
  const hold = { clusterId: context.identity.clusterId, link: link.name, attempt, phase: 'holding', listeners: [] }
  const unfenced = topicsToFence(round).filter((it) => currentFenceId(round, it) !== fenceIdOf(round, it))
  return alterFences(
    round,
    'fence',
    Map.groupBy(unfenced, (it) => fenceIdOf(round, it)),
    link.redirects ? hold : null,
  )
}

export function needsWritableSource({ mirror }: LinkTopic): boolean {
  return ['mirroring', 'paused', 'failed'].includes(mirror.state)
}

/** Makes the source writable again after a promotion was cancelled or has failed. */
export function liftAbandonedFences(round: SourceRound): Promise<LinkProblem[]> {
  const prefix = fencePrefix(round)
  const abandoned = round.topics.filter((topic) => {
    const { version } = topic.mirror
    const id = currentFenceId(round, topic)
    return needsWritableSource(topic) && id.startsWith(prefix) && Number(id.slice(prefix.length)) < version
  })
  return alterFences(
    round,
    'unfence',
    Map.groupBy(abandoned, (it) => currentFenceId(round, it)),
  )
}

async function alterFences(
  { client }: SourceRound,
  operation: 'fence' | 'unfence',
  byFenceId: ReadonlyMap<string, readonly LinkTopic[]>,
  redirect: Redirect | null = null,
): Promise<LinkProblem[]> {
  const problems: LinkProblem[] = []
  for (const [fencedBy, topics] of byFenceId) {
    const response = await client.toController(apis.alterMirror, {
      operation,
      link: '',
      fencedBy,
      redirect,
      topics: topics.map(({ name }) => ({ name })),
    })
    check(response.errorCode, `${operation} the source's topics`, response.errorMessage)
    for (const { name, errorCode, errorMessage } of response.topics.filter((it) => it.errorCode !== ErrorCode.NONE))
      problems.push({ topic: name, ...problemOf(brokerError(errorCode, `${operation} the source topic`, errorMessage)) })
  }
  return problems
}
