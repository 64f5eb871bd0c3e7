// The identity of the metadata's timeline (decision 0106). Offsets and epochs repeat after a restore, but the random id of a term does not.
import { NO_UUID, type NodeId, type Offset, type Uuid } from '../base/units.ts'
import { type ConfigResource, ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'
import { recoveryOffsetOf } from './quorum-recovery.ts'

/**
 * The timeline and the blocked brokers are configs of a broker id that cannot exist. Kafka keeps them in snapshots and
 * znodes, but neither lists them nor lets a client change them.
 */
export const timelineResource: ConfigResource = { type: ResourceType.BROKER, name: '-1' }
const timelineKey = 'odradek.timeline'
/** Names the latest copy of the settings that a broker has returned (decision 0161). */
export const restoredCopyKey = 'odradek.timeline.settings'
const blockedKeyPrefix = 'odradek.timeline.held.'

/** A broker that misses more controller elections cannot be verified. A term takes about 40 of the 32,767 bytes of a config value. */
export const termsMax = 256
const adoptedOriginsMax = 16

/** The records from the activation of a controller to the next one. Kafka's controllers and older releases continue the previous term. */
export interface Term {
  readonly id: Uuid
  readonly start: Offset
}

export interface Timeline {
  /** The id of the first term ever; NO_UUID without terms. */
  readonly origin: Uuid
  /** The latest terms, oldest first. */
  readonly terms: readonly Term[]
  /** Rises whenever an operator accepts a loss of metadata. */
  readonly generation: number
  /** The origins of the other timelines whose loss was accepted. */
  readonly adoptedOrigins: readonly Uuid[]
}

/** One record in one timeline. */
export interface TimelinePosition {
  readonly origin: Uuid
  /** NO_UUID before the first term. */
  readonly term: Uuid
  readonly termStart: Offset
  readonly offset: Offset
  readonly generation: number
}

/** How the metadata relates to a position. `accepted`: it may lack records up to that position, and an operator has agreed to that. */
export type Verdict = 'proven' | 'unknown' | 'accepted' | 'conflict'

/**
 * A broker that the controller does not admit.
 *
 *   conflict    The metadata lacks records that the broker has acted on. The controller is frozen.
 *   outvoted    The same, but most brokers run on this metadata, so the controller continues.
 *   waiting     The broker is sound, and waits for the controller to thaw.
 */
export interface BlockedBroker {
  readonly reason: 'conflict' | 'outvoted' | 'waiting'
  /** Null if an older release wrote the broker's log directories. */
  readonly position: TimelinePosition | null
}

export interface MetadataConflict {
  /** The brokers that have acted on changes which the metadata lacks. */
  readonly brokers: readonly NodeId[]
  /** The controller makes no changes. */
  readonly isFrozen: boolean
}

interface Parsed {
  readonly text: string | undefined
  readonly timeline: Timeline
}

const emptyTimeline: Timeline = { origin: NO_UUID, terms: [], generation: 0, adoptedOrigins: [] }
const noBrokers: ReadonlyMap<NodeId, BlockedBroker> = new Map()
/** Every heartbeat and metadata fetch reads the timeline. */
const parsed = new WeakMap<ClusterImage, Parsed>()

export function isTimelineKey(name: string): boolean {
  return name === timelineKey || name === restoredCopyKey || isBlockedBrokerKey(name)
}

export function isBlockedBrokerKey(name: string): boolean {
  return name.startsWith(blockedKeyPrefix)
}

export function timelineOf(image: ClusterImage): Timeline {
  const text = configsOf(image).get(timelineKey)
  let found = parsed.get(image)
  if (found === undefined || found.text !== text) parsed.set(image, (found = { text, timeline: parseTimeline(text ?? '') }))
  return found.timeline
}

/** The position of an image whose last record is at `offset`. */
export function positionOf(image: ClusterImage, offset: Offset): TimelinePosition {
  const { origin, terms, generation } = timelineOf(image)
  const { id, start } = terms.at(-1) ?? { id: NO_UUID, start: 0 }
  return { origin, term: id, termStart: start, offset, generation }
}

/** Whether a timeline that ends before `endOffset` contains the position. It is unknown for a position before the listed terms. */
export function locate({ origin, terms }: Timeline, position: TimelinePosition, endOffset: Offset): 'inside' | 'outside' | 'unknown' {
  const at = terms.findIndex(({ id }) => id === position.term)
  if (at >= 0) return position.offset < Math.min(terms[at + 1]?.start ?? endOffset, endOffset) ? 'inside' : 'outside'
  const [first] = terms
  const mayBeEarlier = position.term === NO_UUID || (position.origin === origin && first?.id !== origin)
  return mayBeEarlier && position.offset < Math.min(first?.start ?? endOffset, endOffset) ? 'unknown' : 'outside'
}

export function verify(image: ClusterImage, position: TimelinePosition, endOffset: Offset): Verdict {
  const timeline = timelineOf(image)
  const isRelated = [NO_UUID, timeline.origin, ...timeline.adoptedOrigins].includes(position.origin)
  if (isRelated && position.generation < timeline.generation) return 'accepted'
  if (position.offset < (recoveryOffsetOf(image) ?? -Infinity)) return 'accepted'
  return ({ inside: 'proven', outside: 'conflict', unknown: 'unknown' } as const)[locate(timeline, position, endOffset)]
}

export function withTerm(timeline: Timeline, term: Term): Timeline {
  return { ...timeline, origin: timeline.terms.length === 0 ? term.id : timeline.origin, terms: [...timeline.terms, term].slice(-termsMax) }
}

/** Accepts the positions, and every other position that their timelines or this one have had so far. */
export function withAccepted(timeline: Timeline, positions: readonly TimelinePosition[]): Timeline {
  const origins = new Set([...timeline.adoptedOrigins, ...positions.map((it) => it.origin)])
  return {
    ...timeline,
    generation: Math.max(timeline.generation, ...positions.map((it) => it.generation)) + 1,
    adoptedOrigins: [...origins].filter((it) => it !== timeline.origin && it !== NO_UUID).slice(-adoptedOriginsMax),
  }
}

export function blockedBrokers(image: ClusterImage): ReadonlyMap<NodeId, BlockedBroker> {
  let blocked: Map<NodeId, BlockedBroker> | null = null
  for (const [name, value] of configsOf(image)) {
    const broker = blockedBrokerIn(name, value)
    if (broker !== null) (blocked ??= new Map()).set(broker.id, broker)
  }
  return blocked ?? noBrokers
}

/** Null unless the config blocks a broker. */
export function blockedBrokerIn(name: string, value: string | null): (BlockedBroker & { readonly id: NodeId }) | null {
  if (value === null || !isBlockedBrokerKey(name)) return null
  const [reason, ...position] = value.split(' ')
  if (reason !== 'conflict' && reason !== 'outvoted' && reason !== 'waiting') return null
  return { id: Number(name.slice(blockedKeyPrefix.length)), reason, position: parsePosition(position.join(' ')) }
}

/** Whether the controller makes no changes, because a broker rejects its metadata. */
export function isFrozen(image: ClusterImage): boolean {
  for (const { reason } of blockedBrokers(image).values()) if (reason === 'conflict') return true
  return false
}

/** The conflict as one broker sees it. The metadata does not list its own conflict if the controller runs Kafka. */
export function conflictSeenBy(brokerId: NodeId, isInConflict: boolean, image: ClusterImage): MetadataConflict | null {
  const brokers = new Set([...blockedBrokers(image)].flatMap(([id, { reason }]) => (reason === 'waiting' ? [] : [id])))
  if (isInConflict) brokers.add(brokerId)
  return brokers.size === 0 ? null : { brokers: [...brokers].sort((a, b) => a - b), isFrozen: isFrozen(image) }
}

/** The ConfigRecord that stores the timeline. */
export function timelineRecord({ origin, terms, generation, adoptedOrigins }: Timeline) {
  return configRecord(
    timelineKey,
    `${generation} ${[origin, ...adoptedOrigins].join()} ${terms.map((it) => `${it.start}:${it.id}`).join()}`,
  )
}

/** The ConfigRecord that blocks a broker, or releases it. */
export function blockedBrokerRecord(id: NodeId, blocked: BlockedBroker | null) {
  const position = blocked?.position ? ` ${formatPosition(blocked.position)}` : ''
  return configRecord(`${blockedKeyPrefix}${id}`, blocked === null ? null : blocked.reason + position)
}

export function formatPosition({ origin, term, termStart, offset, generation }: TimelinePosition): string {
  return [origin, term, termStart, offset, generation].join(' ')
}

/** Null if the text is malformed. */
export function parsePosition(text: string): TimelinePosition | null {
  const [, origin, term, termStart, offset, generation] = /^([\w-]{22}) ([\w-]{22}) (\d{1,16}) (\d{1,16}) (\d{1,9})$/.exec(text) ?? []
  if (origin === undefined || term === undefined) return null
  return { origin, term, termStart: Number(termStart), offset: Number(offset), generation: Number(generation) }
}

/** A malformed value counts as no timeline, so the brokers reject it. */
function parseTimeline(text: string): Timeline {
  const [, generation, origins, terms] = /^(\d{1,9}) ([\w,-]+) ([\w:,-]*)$/.exec(text) ?? []
  if (origins === undefined || terms === undefined) return emptyTimeline
  const [origin = NO_UUID, ...adoptedOrigins] = origins.split(',')
  if (!/^[\w-]{22}$/.test(origin)) return emptyTimeline
  const listed = Array.from(terms.matchAll(/(\d{1,16}):([\w-]{22})/g), ([, start, id = NO_UUID]) => ({ id, start: Number(start) }))
  return { origin, terms: listed, generation: Number(generation), adoptedOrigins }
}

function configsOf(image: ClusterImage): ReadonlyMap<string, string> {
  return image.configs.of(timelineResource.type, timelineResource.name)
}

function configRecord(name: string, value: string | null) {
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name, value }
}
