import { isMirrorable } from '../../../metadata/mirror-patterns.ts'
import { linkOf, type LinkState, type MirrorLink, mirrorOf, restoreLink, type TopicMirror } from '../../../metadata/mirrors.ts'
import { noPromotion, promotionSettings } from '../../../metadata/promotions.ts'
import { redirectOf } from '../../../metadata/redirect.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { type ControllerState, RecordBatch } from '../state.ts'
import { afterRestore, prepareRestore } from './bucket-restore.ts'
import { deleteLink, dependentTopics, promotingTopics, saveLink, stopPromotedLink, unknownLink, writeLink } from './links.ts'
import { applyTransition, MirrorWriter } from './mirror-writer.ts'
import { unsupportedNodeRefusal } from './node-support.ts'
import { afterFence, afterOperation, afterTruncate, afterUnfence, type LinkOperation, type Transition } from './transitions.ts'
import { remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { advanceRedirect, endRedirect, isCurrentRedirect } from './redirect.ts'

type Request = ControllerRequest<'alterMirror'>
type Result = Outcome & { readonly topics: readonly (Outcome & { readonly name: string })[] }

const linkStates: Readonly<Record<LinkOperation, LinkState>> = {
  pause: 'paused',
  resume: 'active',
  promote: 'promoting',
  failover: 'stopped',
}
const fenceIdLengthMax = 512
const lossDigestLengthMax = 64

/** AlterMirror (20000). Except in a switch, topics succeed or fail independently. A repeated request writes nothing. */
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
      if (request.redirect !== null && !isCurrentRedirect(state.image, request.redirect))
        return refused('INVALID_REQUEST', 'This cluster no longer holds its clients for the promotion.')
      return unsupportedNodeRefusal(state.image) ?? changeTopics(state, topics, (mirror) => afterFence(mirror, fencedBy), out)
    case 'unfence':
      return changeTopics(state, topics, (mirror) => afterUnfence(mirror, fencedBy), out)
    case 'truncate':
      if (link === null) return unknownLink(request.link)
      return changeTopics(state, topics, (mirror, topic, partitionCount) => afterTruncate(mirror, link, topic, partitionCount), out)
    case 'redirect':
      return advanceRedirect(state, request.redirect, out)
    case 'end-redirect':
      return endRedirect(state.image, request, out)
    case 'fence-source':
    case 'release-source':
      if (link === null) return unknownLink(request.link)
      if (link.state !== 'stopped') return refused('INVALID_REQUEST', `Link '${link.name}' has not switched to this cluster.`)
      // A redirect has fenced the source already.
      if (operation === 'fence-source' && link.redirects) return done
      writeLink(state.image, link.name, { ...link, redirects: false, fencesSource: operation === 'fence-source' }, out)
      return done
    case 'restore':
      return prepareRestore(state, request, out)
    case 'pause':
    case 'resume':
    case 'promote':
    case 'failover':
      if (operation === 'failover' && request.link === restoreLink) return changeTopics(state, topics, afterRestore, out)
      if (link === null) return unknownLink(request.link)
      return linkRefusal(state, link, operation, request) ?? operate(state, link, operation, request, out)
    default:
      return refused('INVALID_REQUEST', `Unknown mirror operation '${operation}'.`)
  }
}

function linkRefusal(state: ControllerState, link: MirrorLink, operation: LinkOperation, { topics }: Request): Outcome | null {
  const isWholeLink = topics.length === 0
  if (isWholeLink && operation === 'pause' && link.state === 'promoting')
    return refused('INVALID_REQUEST', `Link '${link.name}' is being promoted. Resume it to cancel the promotion.`)
  if (operation === 'promote' && link.state === 'paused')
    return refused('INVALID_REQUEST', `Link '${link.name}' is paused. Resume it first.`)
  if (!isWholeLink && operation === 'failover' && link.state === 'promoting' && link.redirects)
    return refused('INVALID_REQUEST', `Link '${link.name}' is being promoted with a redirect. Resume it first, or fail over all of it.`)
  if (isWholeLink && (operation === 'pause' || operation === 'resume') && link.state === 'stopped' && link.redirects)
    return refused('INVALID_REQUEST', `Link '${link.name}' serves a redirect. End that first, with "odradek mirror unfence" on the source.`)
  if (isWholeLink || !isFailoverBack(state, link, operation)) return null
  const named = new Set(topics.map((it) => it.name))
  if (dependentTopics(state.image, link.name).every((it) => named.has(it))) return null
  return refused(
    'INVALID_REQUEST',
    'This cluster sends all its clients to the source. Fail over the whole link, or end that with "odradek mirror unfence".',
  )
}

/** Such a failover must stop the link, which ends this cluster's redirect. Otherwise no client could reach the topics. */
function isFailoverBack({ image }: ControllerState, link: MirrorLink, operation: LinkOperation): boolean {
  return operation === 'failover' && redirectOf(image)?.clusterId === link.sourceClusterId
}

function operate(state: ControllerState, link: MirrorLink, operation: LinkOperation, request: Request, out: RecordBatch): Outcome | Result {
  const { image } = state
  const isWholeLink = request.topics.length === 0
  const cancelled = operation === 'resume' ? cancelledTopics(state, link, request) : []
  const names = isWholeLink ? dependentTopics(image, link.name) : [...request.topics.map((it) => it.name), ...cancelled]
  const topics = [...new Set(names)].map((name) => ({ name }))
  const change = (step: LinkOperation, batch = new RecordBatch(image.metadataVersion)): Result => {
    const transition = (mirror: TopicMirror | null): Transition =>
      mirror?.link === link.name
        ? afterOperation(step, mirror, request.isSourceStopped)
        : refused('INVALID_REQUEST', `The topic is not a mirror of link '${link.name}'.`)
    return changeTopics(state, topics, transition, batch)
  }
  if (operation === 'promote' || operation === 'failover') {
    const refusals = change(operation).topics.filter((it) => isRefused(it) && !isDeferred(it))
    if (refusals.length > 0) return { ...done, topics: refusals }
  }
  const refusal = operation === 'promote' ? promotionRefusal(state, link, request, change('failover')) : null
  if (refusal !== null) return refusal
  const result = change(operation, out)
  if (operation === 'promote') {
    const settings = promotionSettings(out.size === 0 ? link : request)
    const wholeState = topics.length === 0 ? 'stopped' : 'promoting'
    writeLink(image, link.name, { ...link, ...settings, state: isWholeLink ? wholeState : link.state }, out)
  } else if (isWholeLink || cancelled.length > 0 || isFailoverBack(state, link, operation)) {
    if (link.state !== linkStates[operation]) writeLink(image, link.name, { ...link, ...noPromotion, state: linkStates[operation] }, out)
  } else if (operation === 'failover') {
    stopPromotedLink(image, { ...link, ...noPromotion }, new Set(result.topics.filter((it) => !isRefused(it)).map((it) => it.name)), out)
  }
  return result
}

/** Resuming one topic cancels the promotion of a whole link. A link that stayed `promoting` would never release the source's clients. */
function cancelledTopics({ image }: ControllerState, link: MirrorLink, { topics }: Request): readonly string[] {
  const promoting = new Set(link.state === 'promoting' ? promotingTopics(image, link.name) : [])
  return topics.some((it) => promoting.has(it.name)) ? [...promoting] : []
}

/** The topic does not fit into the request's metadata batch. */
function isDeferred({ errorCode }: Outcome): boolean {
  return errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED
}

/** `trial` is the result that the switch would have now. */
function promotionRefusal({ image }: ControllerState, link: MirrorLink, request: Request, trial: Result): Outcome | null {
  if (request.pauseMsMax < 0 || request.acceptedLosses.length > lossDigestLengthMax)
    return refused('INVALID_REQUEST', 'The pause limit or the digest of the accepted losses is invalid.')
  if (request.redirects && (request.topics.length > 0 || request.isSourceStopped))
    return refused('INVALID_REQUEST', 'A redirect needs the whole link and a source that can be fenced.')
  if (request.redirects !== link.redirects && promotingTopics(image, link.name).length > 0)
    return refused('INVALID_REQUEST', `A promotion ${link.redirects ? 'with' : 'without'} a redirect is running. Wait until it ends.`)
  if (trial.topics.some(isDeferred))
    return refused('POLICY_VIOLATION', 'The topics have too many partitions to switch together. Promote them in parts, with --topic.')
  return trial.topics.find(isRefused) ?? null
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
      // A restore also takes the names that no link selects.
      if (transition !== afterRestore && !isMirrorable(it.name))
        return refused('INVALID_TOPIC_EXCEPTION', 'Internal topics cannot be mirrored or fenced.')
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
