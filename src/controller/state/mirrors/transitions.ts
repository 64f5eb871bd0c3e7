// The state that an operator's request gives a topic. See "States of a topic" in docs/internals/mirroring.md.
import { isSwitched, blankMirror, type MirrorLink, type MirrorState, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { ControllerRequest } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'

/** The next state, null for an ordinary topic, or an outcome that changes nothing. */
export type Transition = TopicMirror | null | Outcome
export type LinkOperation = 'pause' | 'resume' | 'promote' | 'failover'

const rules: Readonly<Record<LinkOperation, { readonly from: readonly MirrorState[]; readonly to: MirrorState }>> = {
  pause: { from: ['mirroring'], to: 'paused' },
  resume: { from: ['paused', 'failed', 'promoting'], to: 'mirroring' },
  promote: { from: ['mirroring', 'promoting'], to: 'promoting' },
  failover: { from: ['mirroring', 'paused', 'failed', 'promoting'], to: 'stopped' },
}

const explanations: Readonly<Record<MirrorState, string>> = {
  mirroring: 'The topic is a mirror. Promote it or fail over first.',
  paused: 'The mirror is paused. Resume it, or fail over.',
  failed: 'The mirror has failed. Resume it, or fail over.',
  promoting: 'The topic is being promoted. Wait, or resume it to cancel the promotion.',
  stopped: 'The topic was switched to this cluster. Only a failback makes it a mirror again.',
  fenced: 'The topic is fenced. Complete the failback, or unfence it.',
  truncating: 'The topic is being truncated. Repeat the command when all its replicas have finished.',
}

export const staleVersion = refused('INVALID_UPDATE_VERSION', "The topic's mirror state has changed.")

function refusedIn({ state }: TopicMirror): Outcome {
  return refused('INVALID_REQUEST', explanations[state])
}

/** Raises the version, and clears the fields that belong to the previous state. */
export function enter(mirror: TopicMirror, state: MirrorState, fields: Partial<TopicMirror> = {}): TopicMirror {
  const cleared = { problem: '', detail: '', isSourceStopped: false, fencedBy: '', truncateTo: [] }
  return { ...mirror, ...cleared, ...fields, state, version: mirror.version + 1 }
}

/** An interrupted truncation becomes a fence. Some replicas may still have the diverging records, so the failback must be repeated. */
export function withoutTruncation(mirror: TopicMirror): TopicMirror {
  return mirror.state === 'truncating' ? enter(mirror, 'fenced', { fencedBy: 'restore' }) : mirror
}

export function afterOperation(operation: LinkOperation, mirror: TopicMirror, isSourceStopped: boolean): Transition {
  const { from, to } = rules[operation]
  const next = enter(mirror, to, { isSourceStopped: operation === 'promote' && isSourceStopped })
  if (mirror.state === to && mirror.isSourceStopped === next.isSourceStopped) return done
  if (from.includes(mirror.state)) return operation === 'failover' ? { ...next, wasPromoted: false } : next
  const isSatisfied =
    (operation === 'promote' && mirror.state === 'stopped') ||
    (operation === 'pause' && mirror.state === 'failed') ||
    (operation === 'resume' && mirror.state === 'truncating')
  return isSatisfied ? done : refusedIn(mirror)
}

export function afterFence(mirror: TopicMirror | null, fencedBy: string): Transition {
  if (mirror !== null && !isSwitched(mirror)) return refusedIn(mirror)
  if (mirror?.state === 'fenced') {
    if (mirror.fencedBy === fencedBy) return done
    if (!replacesFence(fencedBy, mirror.fencedBy))
      return refused('INVALID_REQUEST', `The topic is already fenced by ${mirror.fencedBy}. Unfence it if that switch was abandoned.`)
  }
  return enter(mirror ?? blankMirror, 'fenced', { fencedBy })
}

/** A failback replaces any fence. A promotion replaces only its own earlier attempt, so that two destinations cannot both become writable. */
function replacesFence(next: string, current: string): boolean {
  const [, promotion, version] = /^(promote:.*:)(\d+)$/.exec(next) ?? []
  return promotion === undefined || (current.startsWith(promotion) && Number(current.slice(promotion.length)) < Number(version))
}

export function afterUnfence(mirror: TopicMirror | null, fencedBy: string): Transition {
  if (mirror?.state !== 'fenced') return mirror === null || isSwitched(mirror) || fencedBy !== '' ? done : refusedIn(mirror)
  if (fencedBy !== '' && fencedBy !== mirror.fencedBy) return done
  return mirror.link === '' ? null : enter(mirror, 'stopped')
}

export function afterTruncate(
  mirror: TopicMirror | null,
  link: MirrorLink,
  { version, source }: ControllerRequest<'alterMirror'>['topics'][number],
  partitionCount: number,
): Transition {
  if (source?.truncateTo.length !== partitionCount || !source.truncateTo.every((it) => Number.isSafeInteger(it) && it >= 0))
    return refused('INVALID_REQUEST', `A truncation needs an offset for each of the topic's ${partitionCount} partitions.`)
  const { topicId: sourceTopicId, truncateTo } = source
  if (mirror === null) return staleVersion
  const isOwn = mirror.link === link.name
  if (isOwn && mirror.state === 'truncating' && mirror.truncateTo.join() === truncateTo.join()) return done
  if (mirror.version !== version) return staleVersion
  if (mirror.state !== 'fenced' && !(isOwn && mirror.state === 'failed')) return refusedIn(mirror)
  const gaps = mirror.gaps.filter((it) => it.to <= (truncateTo[it.partition] ?? 0))
  // A compacted partition is emptied or left whole, so a failed mirror's time still holds. A fenced topic's time predates its own writes.
  const times = { intactAt: mirror.state === 'failed' ? mirror.intactAt : -1, emptiedPartitions: [] }
  return enter(mirror, 'truncating', { link: link.name, sourceClusterId: link.sourceClusterId, sourceTopicId, truncateTo, gaps, ...times })
}
