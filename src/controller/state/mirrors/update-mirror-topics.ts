import { gapsMax, isFetching, linkOf, type MirrorLink, mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import { noPromotion } from '../../../metadata/promotions.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { type ControllerState, RecordBatch } from '../state.ts'
import { dependentTopics, promotingTopics, stopPromotedLink, unknownLink, writeLink } from './links.ts'
import { applyTransition, MirrorWriter, raiseEpoch, sourceEpochMax, sourceEpochRefusal, writeMirror } from './mirror-writer.ts'
import { createMirrorTopic, syncMirrorTopic, type TopicUpdate } from './sync-topic.ts'
import { enter, staleVersion, type Transition } from './transitions.ts'

/** These keep a state within one config value. */
const problemLengthMax = 64
const detailLengthMax = 500
const emptiedPartitionsMax = 2000

/** UpdateMirrorTopics (20001). An update that is based on an earlier state gets INVALID_UPDATE_VERSION. */
export function updateMirrorTopics(
  state: ControllerState,
  request: ControllerRequest<'updateMirrorTopics'>,
  out: RecordBatch,
): ControllerResponse<'updateMirrorTopics'> {
  const link = linkOf(state.image, request.link)
  if (link === null) return { ...unknownLink(request.link), topics: [] }
  const changes = new RecordBatch(state.image.metadataVersion)
  const writer = new MirrorWriter(state, changes)
  const topics = request.topics.map((it) => writer.change(it.name, (batch) => updateTopic(state, link, it, batch)))
  const accepted = request.topics.filter((_, at) => !isRefused(topics[at] ?? staleVersion))
  const promoted = new Set(accepted.filter((it) => it.update === 'promoted').map((it) => it.name))
  if (request.isAtomic) {
    const expected = (link.state === 'promoting' ? dependentTopics : promotingTopics)(state.image, link.name)
    if (topics.some(isRefused) || !expected.every((name) => promoted.has(name)))
      return { ...done, topics: topics.map((it) => (isRefused(it) ? it : { ...it, ...staleVersion })) }
  }
  const cause = accepted.find((it) => ['fail', 'cancelled'].includes(it.update) && mirrorOf(state.image, it.name)?.state === 'promoting')
  if (cause === undefined) stopPromotedLink(state.image, link, promoted, changes)
  else cancelPromotion(state, link, cause, writer, changes)
  for (const record of changes.records) out.records.push(record)
  return { ...done, topics }
}

/** Topics switch together, so one that leaves a promotion ends it for all. */
function cancelPromotion(state: ControllerState, link: MirrorLink, cause: TopicUpdate, writer: MirrorWriter, out: RecordBatch): void {
  const detail = cause.update === 'fail' ? 'Another topic of the link failed.' : cause.detail.slice(0, detailLengthMax)
  for (const name of promotingTopics(state.image, link.name)) {
    writer.change(name, (batch) => {
      const mirror = mirrorOf(state.image, name)
      if (mirror !== null) writeMirror(state, name, enter(mirror, 'mirroring', { detail }), batch)
      return done
    })
  }
  writeLink(state.image, link.name, { ...link, ...noPromotion, state: link.state === 'promoting' ? 'active' : link.state }, out)
}

function updateTopic(state: ControllerState, link: MirrorLink, update: TopicUpdate, out: RecordBatch): Outcome {
  if (!Number.isSafeInteger(update.intactAt)) return refused('INVALID_REQUEST', `Invalid time ${update.intactAt}.`)
  const topic = state.image.topics.byName(update.name)
  const mirror = mirrorOf(state.image, update.name)
  if (update.update === 'sync' && update.version === -1 && mirror?.link !== link.name) return createMirrorTopic(state, link, update, out)
  if (topic === undefined || mirror?.link !== link.name) return staleVersion
  if (mirror.version !== update.version || mirror.sourceTopicId !== update.sourceTopicId) return staleVersion
  if (update.update === 'truncated' ? mirror.state !== 'truncating' : !isFetching(mirror)) return staleVersion
  if (update.update === 'sync') {
    const next = { ...mirror, intactAt: Math.max(mirror.intactAt, update.intactAt), hasStarted: mirror.hasStarted || update.hasStarted }
    if (next.intactAt !== mirror.intactAt || next.hasStarted !== mirror.hasStarted) writeMirror(state, topic.name, next, out)
    return syncMirrorTopic(state, topic, update, out)
  }
  if (update.update === 'raise-epochs') return raiseEpochs(state, topic, update, out)
  // A replaced leader can still reach the source, but its log no longer says anything about the mirror.
  if (update.epochs.some((it) => it.leaderEpoch < (topic.partitions[it.partition]?.leaderEpoch ?? Infinity))) return staleVersion
  return applyTransition(state, topic, afterUpdate(link, mirror, update), out)
}

function afterUpdate(link: MirrorLink, mirror: TopicMirror, { update, gaps, problem, detail, intactAt }: TopicUpdate): Transition {
  switch (update) {
    case 'gaps':
      return withGaps(mirror, gaps)
    case 'fail':
      return enter(mirror, 'failed', { problem: problem.slice(0, problemLengthMax), detail: detail.slice(0, detailLengthMax) })
    case 'promoted':
      return mirror.state === 'promoting' ? enter(mirror, 'stopped', { wasPromoted: true }) : staleVersion
    case 'cancelled':
      return mirror.state === 'promoting' ? done : staleVersion
    case 'truncated':
      return enter(mirror, link.state === 'paused' ? 'paused' : 'mirroring', {
        intactAt: mirror.truncateTo.every((it) => it === 0) ? intactAt : mirror.intactAt,
        hasStarted: false,
        emptiedAt: intactAt,
        emptiedPartitions: mirror.truncateTo.flatMap((offset, partition) => (offset === 0 ? partition : [])).slice(0, emptiedPartitionsMax),
      })
    default:
      return refused('INVALID_REQUEST', `Unknown mirror update '${update}'.`)
  }
}

/** Merges gaps that touch, because a new leader reports a gap again. The version stays, so other leaders' updates remain valid. */
function withGaps(mirror: TopicMirror, reported: TopicMirror['gaps']): Transition {
  let { gaps } = mirror
  for (const { partition, from, to } of reported) {
    if (from < 0 || to <= from || !Number.isSafeInteger(to)) return refused('INVALID_REQUEST', `Invalid gap from offset ${from} to ${to}.`)
    const touching = gaps.filter((it) => it.partition === partition && it.from <= to && from <= it.to)
    if (touching.some((it) => it.from <= from && to <= it.to)) continue
    const merged = { partition, from: Math.min(from, ...touching.map((it) => it.from)), to: Math.max(to, ...touching.map((it) => it.to)) }
    gaps = [...gaps.filter((it) => !touching.includes(it)), merged].slice(-gapsMax)
  }
  return gaps === mirror.gaps ? done : { ...mirror, gaps }
}

function raiseEpochs(state: ControllerState, topic: TopicImage, { epochs }: TopicUpdate, out: RecordBatch): Outcome {
  for (const [index, epoch] of new Map(epochs.map((it) => [it.partition, it.leaderEpoch]))) {
    const partition = topic.partitions[index]
    if (partition === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION', `The topic has no partition ${index}.`)
    if (epoch > sourceEpochMax) return sourceEpochRefusal(epoch)
    if (epoch > partition.leaderEpoch) raiseEpoch(state, partition, epoch, out)
  }
  return done
}
