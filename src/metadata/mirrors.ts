// Links and the mirror states of topics, which the controller stores as configs with JSON values. See docs/internals/mirroring.md.
import { NO_UUID } from '../base/units.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { linkFields, topicMirrorFields } from '../protocol/messages/mirrors.ts'
import type { StructOf } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'

/** Followed by the link's name, in the cluster defaults. */
export const linkKeyPrefix = 'odradek.mirror.link.'
export const topicMirrorKey = 'odradek.mirror.state'
/** The link of topics that `odradek tiering restore` fills from a bucket. No real link can have this name. */
export const restoreLink = '(restore)'
/** More than the elections that a source can have had since its last mirrored batch. */
export const promotionEpochGap = 1_000_000
/** Keeps a state within one config value. */
export const gapsMax = 150

export type LinkState = 'active' | 'paused' | 'promoting' | 'stopped'
export type MirrorState = 'mirroring' | 'paused' | 'failed' | 'promoting' | 'stopped' | 'fenced' | 'truncating'
export type MirrorOperation =
  | 'create'
  | 'update'
  | 'pause'
  | 'resume'
  | 'promote'
  | 'failover'
  | 'fence'
  | 'unfence'
  | 'truncate'
  | 'delete'
  | 'restore'
  | 'redirect'
  | 'end-redirect'
  | 'fence-source'
  | 'release-source'
export type MirrorUpdate = 'sync' | 'raise-epochs' | 'gaps' | 'fail' | 'promoted' | 'cancelled' | 'truncated'

/** The problems with which a partition's leader fails its topic. */
export const partitionFailures = ['source-truncated', 'gap-in-transaction', 'missed-tombstones', 'unsupported-format'] as const
export type PartitionFailure = (typeof partitionFailures)[number]

export type MirrorProblem =
  | 'source-unreachable'
  | 'invalid-credentials'
  | 'authentication-failed'
  | 'not-authorized'
  | 'same-cluster'
  | 'source-cluster-changed'
  | 'loop'
  | 'topic-exists'
  | 'source-topic-deleted'
  | 'source-topic-recreated'
  | PartitionFailure
  | 'topic-skipped'
  | 'group-skipped'
  | 'group-not-selected'
  | 'acl-skipped'
  | 'setting-skipped'
  | 'queue-incomplete'
  | 'offsets-skipped'
  | 'records-missing'
  | 'fence-unsupported'
  | 'source-error'
  | 'local-error'
  | 'waiting'

export type MirrorLink = StructOf<typeof linkFields> & { readonly state: LinkState }
export type TopicMirror = StructOf<typeof topicMirrorFields> & { readonly state: MirrorState }

/** Nodes register this feature, which is never finalized. */
export const mirroringFeature = { name: 'odradek.mirroring', minSupportedVersion: 0, maxSupportedVersion: 1 } as const

/** Also replaces an unreadable state: the topic then refuses writes until an operator unfences it. */
export const blankMirror: TopicMirror = {
  link: '',
  state: 'fenced',
  version: 0,
  sourceClusterId: '',
  sourceTopicId: NO_UUID,
  promotionEpoch: -1,
  switchNumber: 0,
  wasPromoted: false,
  problem: '',
  detail: '',
  isSourceStopped: false,
  fencedBy: '',
  truncateTo: [],
  intactAt: -1,
  emptiedAt: -1,
  emptiedPartitions: [],
  hasStarted: false,
  gaps: [],
}

type Configs = ReadonlyMap<string, string>

/** A config value has at most 32,767 bytes, so further offsets of `truncateTo` go to `odradek.mirror.state.1000`, and so on. */
const offsetsPerValue = 1000
const storedFields = [...Object.keys(topicMirrorFields), 'partition', 'from', 'to']
const parsed = new WeakMap<Configs, Map<string, { readonly text: string; readonly value: unknown }>>()

/** Whether the problem is a lasting difference between the sites, which neither stops the link nor ends by waiting. */
export function isNotice(problem: string): boolean {
  return ['topic-skipped', 'group-not-selected', 'acl-skipped', 'setting-skipped', 'offsets-skipped'].includes(problem)
}

export function isMirrorKey(name: string): boolean {
  return name.startsWith(topicMirrorKey) || name.startsWith(linkKeyPrefix)
}

export function linksOf(image: ClusterImage): MirrorLink[] {
  const keys = [...image.configs.clusterDefaults().keys()].filter((key) => key.startsWith(linkKeyPrefix))
  return keys.flatMap((key) => linkOf(image, key.slice(linkKeyPrefix.length)) ?? [])
}

/** Null if the link is missing or unreadable. */
export function linkOf(image: ClusterImage, name: string): MirrorLink | null {
  return readCached(image.configs.clusterDefaults(), linkKeyPrefix + name, parseLink)
}

/** Null for an ordinary topic. An unchanged state is the same object. */
export function mirrorOf(image: ClusterImage, topic: string): TopicMirror | null {
  return readCached(image.configs.ofTopic(topic), topicMirrorKey, parseMirror)
}

export function readCached<T>(configs: Configs, key: string, parse: (text: string, configs: Configs) => T): T | null {
  const text = configs.get(key)
  if (text === undefined) return null
  let entries = parsed.get(configs)
  if (entries === undefined) parsed.set(configs, (entries = new Map<string, never>()))
  let entry = entries.get(key)
  if (entry?.text !== text) entries.set(key, (entry = { text, value: parse(text, configs) }))
  return entry.value as T
}

export function parseLink(text: string): MirrorLink | null {
  return parseStruct(linkFields, text) as MirrorLink | null
}

export function parseMirror(text: string, configs?: Configs): TopicMirror {
  const mirror = (parseStruct(topicMirrorFields, text) as TopicMirror | null) ?? blankMirror
  if (mirror.truncateTo.length < offsetsPerValue) return mirror
  const truncateTo = [...mirror.truncateTo]
  for (;;) {
    const more = configs?.get(`${topicMirrorKey}.${truncateTo.length}`)
    if (more === undefined) return { ...mirror, truncateTo }
    if (!/^\d+(,\d+)*$/.test(more)) return blankMirror
    truncateTo.push(...more.split(',').map(Number))
  }
}

export function linkText(link: MirrorLink): string {
  return JSON.stringify(link, Object.keys(linkFields))
}

/** The configs that store a state. The main key is last, so that a reader never finds it without the others. */
export function mirrorConfigs(mirror: TopicMirror): [name: string, value: string][] {
  const offsetsFrom = (at: number): number[] => mirror.truncateTo.slice(at, at + offsetsPerValue)
  const configs: [string, string][] = []
  for (let at = offsetsPerValue; at < mirror.truncateTo.length; at += offsetsPerValue)
    configs.push([`${topicMirrorKey}.${at}`, offsetsFrom(at).join()])
  return [...configs, [topicMirrorKey, JSON.stringify({ ...mirror, truncateTo: offsetsFrom(0) }, storedFields)]]
}

export function isFetching(mirror: TopicMirror | null): boolean {
  return mirror?.state === 'mirroring' || mirror?.state === 'promoting'
}

export function isRestoring(mirror: { readonly link: string; readonly state: string } | null): boolean {
  return mirror?.link === restoreLink && mirror.state === 'mirroring'
}

/** Whether the topic no longer depends on its link. */
export function isSwitched({ state }: TopicMirror): boolean {
  return state === 'stopped' || state === 'fenced'
}

export function isWritable(mirror: TopicMirror | null): boolean {
  return mirror === null || mirror.state === 'stopped'
}

/** A link that is being promoted still adds topics, so that it leaves none behind on the source. */
export function addsTopics({ state }: MirrorLink): boolean {
  return state === 'active' || state === 'promoting'
}
