import { isMirrorable } from '../../../metadata/mirror-patterns.ts'
import { linkOf, type LinkState, type MirrorLink, mirrorOf, restoreLink, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { afterRestore, prepareRestore } from './bucket-restore.ts'
import { deleteLink, dependentTopics, saveLink, stopPromotedLink, unknownLink, writeLink } from './links.ts'
import { applyTransition, MirrorWriter } from './mirror-writer.ts'
import { unsupportedNodeRefusal } from './node-support.ts'
import { afterFence, afterOperation, afterTruncate, afterUnfence, type LinkOperation, type Transition } from './transitions.ts'
import { remoteFolderOf } from '../../../metadata/tiered-topics.ts'

type Request = ControllerRequest<'alterMirror'>
type Result = Outcome & { readonly topics: readonly (Outcome & { readonly name: string })[] }

const linkStates: Readonly<Record<LinkOperation, LinkState>> = {
  pause: 'paused',
  resume: 'active',
  promote: 'promoting',
  failover: 'stopped',
}
const fenceIdLengthMax = 512

/** AlterMirror (20000). Topics succeed or fail independently, and a repeated request writes nothing. */
export function alterMirror(state: ControllerState, request: Request, out: RecordBatch): ControllerResponse<'alterMirror'> {
  return { topics: [], ...decide(state, request, out) }
}

function decide(state: ControllerState, request: Request, out: RecordBatch): Outcome | Result {
  const { operation, topics, fencedBy } = request
  const link = linkOf(state.image, request.link)
  switch (operation) {
    case 'create':
    case 'update':
      return saveLink(state, request, out)
    case 'delete':
      return topics.length > 0
        ? refused('INVALID_REQUEST', 'Only a whole link can be deleted.')
        : deleteLink(state.image, request.link, out)
    case 'fence':
      if (fencedBy === '' || fencedBy.length > fenceIdLengthMax)
        return refused('INVALID_REQUEST', `A fence needs an id of 1 to ${fenceIdLengthMax} characters.`)
      return unsupportedNodeRefusal(state.image) ?? changeTopics(state, topics, (mirror) => afterFence(mirror, fencedBy), out)
    case 'unfence':
      return changeTopics(state, topics, (mirror) => afterUnfence(mirror, fencedBy), out)
    case 'truncate':
      if (link === null) return unknownLink(request.link)
      return changeTopics(state, topics, (mirror, topic, partitionCount) => afterTruncate(mirror, link, topic, partitionCount), out)
    case 'restore':
      return prepareRestore(state, request, out)
    case 'pause':
    case 'resume':
    case 'promote':
    case 'failover':
      if (operation === 'failover' && request.link === restoreLink) return changeTopics(state, topics, afterRestore, out)
      return link === null ? unknownLink(request.link) : operate(state, link, operation, request, out)
    default:
      return refused('INVALID_REQUEST', `Unknown mirror operation '${operation}'.`)
  }
}

function operate(state: ControllerState, link: MirrorLink, operation: LinkOperation, request: Request, out: RecordBatch): Outcome | Result {
  const { image } = state
  const isWholeLink = request.topics.length === 0
  if (isWholeLink && operation === 'pause' && link.state === 'promoting')
    return refused('INVALID_REQUEST', `Link '${link.name}' is being promoted. Resume it to cancel the promotion.`)
  if (operation === 'promote' && link.state === 'paused')
    return refused('INVALID_REQUEST', `Link '${link.name}' is paused. Resume it first.`)
  const topics: readonly { name: string }[] = isWholeLink ? dependentTopics(image, link.name).map((name) => ({ name })) : request.topics
  const transition = (mirror: TopicMirror | null): Transition =>
    mirror?.link === link.name
      ? afterOperation(operation, mirror, request.isSourceStopped)
      : refused('INVALID_REQUEST', `The topic is not a mirror of link '${link.name}'.`)
  const result = changeTopics(state, topics, transition, out)
  if (isWholeLink) {
    const isPromoted = operation === 'promote' && topics.length === 0
    writeLink(image, link.name, { ...link, state: isPromoted ? 'stopped' : linkStates[operation] }, out)
  } else if (operation === 'failover') {
    stopPromotedLink(image, link, new Set(result.topics.filter((it) => !isRefused(it)).map((it) => it.name)), out)
  }
  return result
}

function changeTopics<Topic extends { readonly name: string } & Partial<Request['topics'][number]>>(
  state: ControllerState,
  requested: readonly Topic[],
  transition: (mirror: TopicMirror | null, topic: Topic, partitionCount: number) => Transition,
  out: RecordBatch,
): Result {
  const writer = new MirrorWriter(state, out)
  const topics = requested.map((it) =>
    writer.change(it.name, (batch) => {
      const topic = state.image.topics.byName(it.name)
      if (topic === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION', 'The topic does not exist.')
      if (!isMirrorable(it.name)) return refused('INVALID_TOPIC_EXCEPTION', 'Internal topics cannot be mirrored or fenced.')
      const next = transition(mirrorOf(state.image, it.name), it, topic.partitions.length)
      if (isFailback(next) && remoteFolderOf(state.image, it.name) !== null)
        return refused('INVALID_REQUEST', 'A tiered topic cannot become a mirror. Turn its tiering off, or exclude it from the failback.')
      return applyTransition(state, topic, next, batch, it.source?.promotionEpoch)
    }),
  )
  return { ...done, topics }
}

function isFailback(next: Transition): boolean {
  return next !== null && 'state' in next && (next.state === 'truncating' || next.fencedBy.startsWith('failback'))
}
