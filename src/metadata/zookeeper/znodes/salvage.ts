import { parentOf } from '../../../base/parent-path.ts'
import type { Offset, Uuid } from '../../../base/units.ts'
import { AclOperation, AclResource } from '../../../protocol/access-rules.ts'
import { ResourceType } from '../../configs-image.ts'
import { isControllerKey } from '../../controller-keys.ts'
import { ClusterImage } from '../../image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata-version.ts'
import { type AclEntry, aclKey } from '../../external-change.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { timelineOf, timelineRecord, timelineResource } from '../../timeline.ts'
import type { TopicsImage } from '../../topics-image.ts'
import { verified } from './checksum.ts'
import { configPath } from './configs.ts'
import { copiedRoots, copyPath } from './copies.ts'
import { ancestorsOf } from './differences.ts'
import { recordsIn } from './image-in-znodes.ts'
import { configOf, configText, ifReadable, parseObject, recordAt, recordIn, stringIn } from './json.ts'
import { aclsAt, aclZnodePaths } from './kafka/acls.ts'
import { isAtOrBelow, nameOf, paths } from './paths.ts'
import { DENY, LITERAL } from './security.ts'
import type { StoredLog } from './stored-log.ts'
import { salvagedTopic } from './topics.ts'
import { lastPartOf, ZnodeTree } from './znode-tree.ts'

export interface SalvageSources {
  /** The znodes in ZooKeeper. */
  readonly found: ZnodeTree
  /** Null if `/odradek/log` is lost. */
  readonly stored: StoredLog | null
  /** The offset of the salvaged metadata. */
  readonly endOffset: Offset
  /** This node's own metadata, which may be behind. Its znodes are the last resort. */
  readonly held: { readonly image: ClusterImage; readonly znodes: ZnodeTree }
  readonly newId: () => Uuid
}

export interface Salvaged {
  readonly records: readonly MetadataRecord[]
  /** The lists that have fewer entries than `/odradek/log` counts. */
  readonly lostLists: readonly string[]
}

/**
 * The last committed metadata, as far as znodes that another program has changed still show it. Never throws, and damage stays with its
 * subject. Each subject comes from the first of these that is readable:
 *
 * 1. the controller's checksummed copy;
 * 2. the original znode;
 * 3. this node's own metadata;
 * 4. a substitute that deletes no record and grants no access. A topic has none, and is left out.
 */
export function salvageMetadata(sources: SalvageSources): Salvaged {
  const { found, held, stored } = sources
  const topics = new ClusterImage()
  for (const part of new Set([...found.namesBelow(paths.partitions), ...found.namesBelow(paths.topics)])) {
    const records = ifReadable(() => salvagedTopic(found, nameOf(`${paths.topics}/${part}`), held.image)) ?? []
    const [first] = records
    if (first?.type !== 'topic' || topics.topics.byId(first.message.topicId) !== undefined) continue
    if (topics.topics.byName(first.message.name) === undefined) for (const record of records) topics.apply(record)
  }
  const committed = committedPaths(sources)
  const acls = aclsOf(sources)
  const countOf = (list: string): number => (list === paths.acls ? acls.count : committed.filter((it) => parentOf(it) === list).length)
  const lostLists = Object.entries(stored?.counts ?? {}).flatMap(([list, count]) => (countOf(list) < count ? list : []))
  const others = [...new Set([...committed, ...possiblyLostConfigs(lostLists, topics.topics, committed)])].flatMap((path) =>
    recordsOfZnode(sources, path),
  )
  const hasOwner = (it: MetadataRecord): boolean =>
    it.type !== 'config' || it.message.resourceType !== ResourceType.TOPIC || topics.topics.byName(it.message.resourceName) !== undefined
  const records = [
    ...others.filter(hasOwner),
    ...topics.topics.toRecords(METADATA_VERSION_LATEST),
    ...timelineAfterLoss(sources, topics.topics, others),
    ...producerIdsOf(found, others),
    ...acls.records,
  ]
  return { records, lostLists }
}

/** It is unknown which configuration of a list is lost, so each missing one gets the substitute. */
function possiblyLostConfigs(lostLists: readonly string[], topics: TopicsImage, committed: readonly string[]): readonly string[] {
  const brokers = committed.filter((it) => parentOf(it) === paths.brokers).map(lastPartOf)
  return [
    ...[...topics.names()].map((name) => configPath({ type: ResourceType.TOPIC, name })),
    ...['', ...brokers].map((name) => configPath({ type: ResourceType.BROKER, name })),
  ].filter((it) => lostLists.includes(parentOf(it)))
}

/** An older release writes no checksum, and does not update `/odradek/copies`. */
function trustsCopies(stored: StoredLog | null): boolean {
  return stored === null || stored.checksum !== undefined
}

/**
 * A broker deletes the logs of a missing topic if the metadata provably continues the timeline that the broker knows. If a partition may be
 * lost, the earlier terms are therefore forgotten, and the brokers set such logs aside.
 */
function timelineAfterLoss({ found, stored, endOffset, newId }: SalvageSources, topics: TopicsImage, others: readonly MetadataRecord[]) {
  const names = [
    ...found.namesBelow(paths.partitions),
    ...found.namesBelow(paths.topics).filter((it) => found.has(`${paths.topics}/${it}/partitions`)),
  ]
  const hasAll = stored !== null && (stored.partitions ?? topics.partitionCount) === topics.partitionCount
  if (hasAll && names.every((it) => topics.byName(it) !== undefined)) return []
  const image = new ClusterImage()
  for (const record of others) if (record.type === 'config') image.apply(record)
  const timeline = timelineOf(image)
  if (timeline.terms.length === 0) return []
  return [recordAt(configPath(timelineResource), 'config', timelineRecord({ ...timeline, terms: [{ id: newId(), start: endOffset }] }))]
}

/** Roots whose znodes can be read one by one. An open metadata transaction is left out, because the new controller would abort it. */
const singleZnodeRoots: readonly string[] = [
  ...copiedRoots,
  paths.controllers,
  paths.otherQuotas,
  paths.otherScram,
  paths.tokens,
  paths.producerIds,
  paths.migration,
]

function singleZnodePaths({ found, held, stored }: SalvageSources): ReadonlySet<string> {
  const inTree = (tree: ZnodeTree): string[] => singleZnodeRoots.flatMap((root) => [root, ...tree.below(root)].filter((it) => tree.has(it)))
  const copied = trustsCopies(stored)
    ? found.namesBelow(paths.copies).map((part) => ifReadable(() => nameOf(`${paths.copies}/${part}`)) ?? '')
    : []
  // A missing znode was deleted by a controller, unless `/odradek` was removed as a whole.
  const lost = stored === null ? inTree(held.znodes).filter((it) => isAtOrBelow(it, paths.own)) : []
  return new Set([...inTree(found), ...copied.filter((it) => copiedRoots.some((root) => isAtOrBelow(it, root))), ...lost])
}

/**
 * Leaves out the znodes that a tool has added. They have no copy. If a list has lost copies, however, an original without one may be a
 * committed configuration, which must not lapse even for a moment.
 */
function committedPaths(sources: SalvageSources): readonly string[] {
  const { found, held, stored } = sources
  const all = [...singleZnodePaths(sources)]
  if (!trustsCopies(stored)) return all
  const copies = new ZnodeTree(all.filter((it) => found.has(copyPath(it))).map((it) => [it, '']))
  const hasAllCopies = (list: string): boolean => copies.has(paths.feature) && copies.countBelow(list) >= (stored?.counts?.[list] ?? 0)
  return all.filter((path) => {
    const text = found.get(path) ?? ''
    if (copies.has(path) || held.znodes.has(path) || !mayBeAddition(path, text)) return true
    return !hasAllCopies(parentOf(path)) && !isBlankConfig(found, path)
  })
}

/** Tools leave configurations without values behind, which the controller never writes. */
export function isBlankConfig(tree: ZnodeTree, path: string): boolean {
  const text = tree.get(path) ?? ''
  if (!isAtOrBelow(path, paths.config) || tree.countBelow(path) > 0 || text === '') return false
  return ifReadable(() => configOf(path, text))?.length === 0
}

function recordsOfZnode({ found, held, stored }: SalvageSources, path: string): readonly MetadataRecord[] {
  const copy = trustsCopies(stored) ? found.get(copyPath(path)) : undefined
  // An outdated configuration could delete records, so it replaces only a damaged znode.
  const isGone = copy === undefined && !found.has(path) && isAtOrBelow(path, paths.config)
  for (const text of [verified(copy), found.get(path), isGone ? undefined : held.znodes.get(path), quarantineText(path)]) {
    if (text === undefined || (text === '' && quarantineText(path) !== undefined)) continue
    const tree = new ZnodeTree([
      ...ancestorsOf(path)
        .filter(isContainer)
        .map((it) => [it, ''] as const),
      [path, text],
    ])
    const records = ifReadable(() => [...recordsIn(tree)])
    if (records !== null) return records
  }
  return []
}

/** Whether a tool may have created the znode. The controller then validates its content before it takes effect. */
function mayBeAddition(path: string, text: string): boolean {
  if (!isAtOrBelow(path, paths.config) || isControllerConfig(path)) return false
  return !(ifReadable(() => configOf(path, text)) ?? []).some(([key]) => isControllerKey(key))
}

/** Only the controller writes the timeline. */
export function isControllerConfig(path: string): boolean {
  return path === configPath(timelineResource)
}

/** Whether `recordsIn` reads an empty znode at this path as a mere parent. */
function isContainer(path: string): boolean {
  return isAtOrBelow(path, paths.users) || isAtOrBelow(path, paths.otherConfigs)
}

/** Replaces a configuration that is lost. The defaults could delete records that the lost one retained. */
export function quarantineText(path: string): string | undefined {
  const prefix = { [paths.topicConfigs]: '', [paths.brokerConfigs]: 'log.' }[parentOf(path)]
  if (prefix === undefined || isControllerConfig(path)) return undefined
  return configText([
    [`${prefix}cleanup.policy`, 'delete'],
    [`${prefix}retention.bytes`, '-1'],
    [`${prefix}retention.ms`, '-1'],
  ])
}

/** Producer ids must never be allocated twice, so Kafka's znode stands in for a lost or outdated `/odradek/producer_ids`. */
function producerIdsOf(found: ZnodeTree, others: readonly MetadataRecord[]): readonly MetadataRecord[] {
  const path = paths.producerIdBlock
  const next = ifReadable(() => Number(stringIn(path, parseObject(path, found.get(path) ?? ''), 'block_end')) + 1) ?? 0
  const known = others.find((it) => it.type === 'producerIds')?.message.nextProducerId ?? 0
  return Number.isSafeInteger(next) && next > known
    ? [recordAt(path, 'producerIds', { brokerId: -1, brokerEpoch: -1, nextProducerId: next })]
    : []
}

/** The union of both forms of the ACLs, because a lost ACL could widen access. */
function aclsOf({ found, held, stored, newId }: SalvageSources) {
  const acls = new Map<Uuid, AclEntry>()
  const damaged: Uuid[] = []
  for (const id of found.namesBelow(paths.acls).filter(isUuid)) {
    const path = `${paths.acls}/${id}`
    const record = ifReadable(() => recordIn('accessControlEntry', path, found.get(path) ?? ''))
    const acl =
      record?.type === 'accessControlEntry' && record.message.id === id ? record.message : held.image.security.accessControlEntry(id)
    if (acl === undefined) damaged.push(id)
    else acls.set(id, acl)
  }
  const known = new Set([...acls.values()].map(aclKey))
  const add = (acl: AclEntry, id: () => Uuid): void => {
    if (!known.has(aclKey(acl))) acls.set(id(), acl)
    known.add(aclKey(acl))
  }
  // An entry that only Kafka's form has takes the id of a damaged znode, which is then rewritten.
  for (const path of trustsCopies(stored) || damaged.length > 0 ? aclZnodePaths(found) : [])
    for (const acl of ifReadable(() => aclsAt(path, found.get(path) ?? '')) ?? []) add(acl, () => damaged.pop() ?? newId())
  const count = acls.size + damaged.length
  if (damaged.length > 0 || count < (stored?.counts?.[paths.acls] ?? 0)) for (const acl of denyAll) add(acl, newId)
  return { count, records: [...acls].map(([id, acl]) => recordAt(paths.acls, 'accessControlEntry', { ...acl, id })) }
}

export function isUuid(text: string): boolean {
  return /^[\w-]{21}[AQgw]$/.test(text)
}

/** Stands in for an ACL that is lost, which may have denied anything. The nodes keep ClusterAction, and super users keep everything. */
export const denyAll: readonly AclEntry[] = [
  ...[AclResource.Topic, AclResource.Group, AclResource.TransactionalId].map((resourceType) => ({
    resourceType,
    resourceName: '*',
    operation: AclOperation.ALL,
  })),
  ...[AclOperation.CREATE, AclOperation.ALTER, AclOperation.ALTER_CONFIGS].map((operation) => ({
    resourceType: AclResource.Cluster,
    resourceName: 'kafka-cluster',
    operation,
  })),
].map((it) => ({ ...it, patternType: LITERAL, principal: 'User:*', host: '*', permissionType: DENY }))
