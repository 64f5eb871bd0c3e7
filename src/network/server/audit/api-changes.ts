// The changes that each audited API asks for, and their results. A row names the fields that it logs, so a new field is never logged by accident.
import { quoted } from '../../../base/log-text.ts'
import { NO_UUID, type Uuid } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { AclOperation, AclResource } from '../../../protocol/access-rules.ts'
import {
  openRestoreField,
  purgeReplicasField,
  purgeTopicField,
  reserveReplicaField,
  restoreTopicField,
  stageOffsetsField,
} from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { discardSetAsideField, setAsideResultField } from '../../../protocol/set-aside.ts'
import { PatternType, PermissionType } from '../../security/acls/acl.ts'
import { scramMechanismTypes } from '../../security/sasl/scram-credential.ts'
import type { RequestOf, ResponseDraftOf } from '../handlers.ts'
import { nameText, resourceText, valueText } from './config-text.ts'
import type { AuditedApi } from './unaudited-apis.ts'

/** One part of a request. `errorCode` is undefined if the response has no result for it. */
export interface Item {
  readonly object: string
  readonly details: readonly string[]
  readonly errorCode: number | undefined
}

/** A request that ended without a response has an empty one. An error of the whole response overrides those of the items. */
export type ItemsOf<Name extends AuditedApi> = (
  request: RequestOf<Name>,
  response: Partial<ResponseDraftOf<Name>>,
  topicName: (id: Uuid) => string,
) => readonly Item[]

interface Result {
  readonly errorCode?: number | undefined
}
type List<T> = readonly T[] | null | undefined

function item(object: string, details: readonly string[], result: Result | null | undefined): Item {
  return { object, details, errorCode: result === undefined || result === null ? undefined : (result.errorCode ?? ErrorCode.NONE) }
}

function indexed<T, Key>(results: List<T>, keyOf: (result: T) => Key): ReadonlyMap<Key, T> {
  return new Map((results ?? []).map((it) => [keyOf(it), it]))
}

interface TopicResult {
  readonly partitions?: List<Result & { readonly partitionIndex?: number | undefined }>
}

type PartitionResults = ReadonlyMap<number, Result>

/** Indexes a response once, because a request may name a topic any number of times. */
function byTopic<T extends TopicResult, Key>(topics: List<T>, keyOf: (topic: T) => Key): ReadonlyMap<Key, PartitionResults> {
  const all = new Map<Key, Map<number, Result>>()
  for (const result of topics ?? []) {
    const own = all.get(keyOf(result)) ?? new Map<number, Result>()
    all.set(keyOf(result), own)
    for (const it of result.partitions ?? []) own.set(it.partitionIndex ?? 0, it)
  }
  return all
}

/** One item per partition. The items of a topic that have the same result share a line. */
function partitionItems<P extends { readonly partitionIndex: number }>(
  object: string,
  partitions: readonly P[],
  results: PartitionResults | undefined,
  detailOf: (partition: P) => string = () => '',
): Item[] {
  return partitions.map((it) => item(object, [`partition ${it.partitionIndex}${detailOf(it)}`], results?.get(it.partitionIndex)))
}

const topic = (name: string): string => `topic ${nameText(name)}`
const group = (id: string): string => `group ${quoted(id)}`
const groupTopic = (id: string, name: string): string => `${group(id)} ${topic(name)}`

function codeText(codes: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(codes).find((it) => codes[it] === code) ?? String(code)
}

type Acl = RequestOf<'createAcls'>['creations'][number]

/** The codes 1 and 2 appear only in filters. */
function aclText(acl: Acl): string {
  const permission = codeText({ ANY: 1, ...PermissionType }, acl.permissionType)
  const operation = codeText({ ANY: 1, ...AclOperation }, acl.operation)
  const resource = codeText({ ANY: 1, ...AclResource }, acl.resourceType)
  const pattern = codeText({ ANY: 1, MATCH: 2, ...PatternType }, acl.resourcePatternType)
  return `${permission} ${quoted(acl.principal)} from ${quoted(acl.host)} ${operation} on ${resource}:${pattern}:${quoted(acl.resourceName)}`
}

interface Config {
  readonly name: string
  readonly value: string | null
  readonly configOperation?: number
}
const configOperations = ['set', 'delete', 'append', 'subtract']

function configText(type: number, { name, value, configOperation = 0 }: Config): string {
  const operation = configOperations[configOperation] ?? `operation ${configOperation}`
  return `${operation} ${nameText(name)}${value === null || operation === 'delete' ? '' : `=${valueText(type, name, value)}`}`
}

function configItems(
  resources: readonly { readonly resourceType: number; readonly resourceName: string; readonly configs: readonly Config[] }[],
  responses: ResponseDraftOf<'alterConfigs'>['responses'] | undefined,
): Item[] {
  const results = indexed(responses, (it) => `${it.resourceType}:${it.resourceName}`)
  return resources.map(({ resourceType: type, resourceName: name, configs }) =>
    item(
      resourceText(type, name),
      configs.map((it) => configText(type, it)),
      results.get(`${type}:${name}`),
    ),
  )
}

function entityText(entity: List<{ readonly entityType?: string | undefined; readonly entityName?: string | null | undefined }>): string {
  const parts = (entity ?? []).map(
    ({ entityType = '', entityName = null }) => `${nameText(entityType)} ${entityName === null ? '<default>' : quoted(entityName)}`,
  )
  return `quota of ${parts.sort().join(' ')}`
}

/** The private fields of AlterReplicaLogDirs that change something. Reads and dry runs have no item. */
function storageItems(request: RequestOf<'alterReplicaLogDirs'>, response: Partial<ResponseDraftOf<'alterReplicaLogDirs'>>): Item[] {
  const result = response.results?.[0]?.partitions?.[0] ?? (response.results === undefined ? undefined : {})
  const purged = purgeReplicasField.read(request)?.topicIds ?? []
  const items = purged.map((id) => item(`deleted topic with id ${id}`, ['purge'], result))
  const reserved = reserveReplicaField.read(request)
  if (reserved !== null && reserved.newTopicId !== NO_UUID)
    items.push(item(`deleted topic with id ${reserved.topicId}`, [`reserve partition ${reserved.partition}`], result))
  const staged = stageOffsetsField.read(request)
  if (staged !== null && staged.newTopicId !== NO_UUID) items.push(item(topic(staged.newName), ['restore offsets'], result))
  const discarded = discardSetAsideField.read(request)
  if (discarded !== null) items.push(item(`set-aside log ${quoted(discarded.path)}`, ['discard'], setAsideResultField.read(response)))
  return items
}

/** For a response whose only result is its own error code. */
const whole: Result = {}

export const apiChanges: { readonly [Name in AuditedApi]: ItemsOf<Name> } = {
  createTopics(request, response) {
    const results = indexed(response.topics, (it) => it.name)
    return request.topics.map((it) => {
      const details = [
        ...(it.numPartitions > 0 ? [`partitions ${it.numPartitions}`] : []),
        ...(it.replicationFactor > 0 ? [`replication factor ${it.replicationFactor}`] : []),
        ...it.assignments.map(({ partitionIndex, brokerIds }) => `partition ${partitionIndex} on ${brokerIds.join(' ')}`),
        ...it.configs.map((config) => configText(ResourceType.TOPIC, config)),
        ...(openRestoreField.read(it) === null ? [] : ['begin restore']),
        ...(restoreTopicField.read(it) === null ? [] : ['restore']),
      ]
      return item(topic(it.name), details, results.get(it.name))
    })
  },
  deleteTopics(request, response) {
    const byName = indexed(response.responses, (it) => it.name)
    const byId = indexed(response.responses, (it) => it.topicId)
    const details = purgeTopicField.read(request) === null ? [] : ['purge']
    return [...request.topicNames.map((name) => ({ name, topicId: NO_UUID })), ...request.topics].map(({ name, topicId }) => {
      const result = name === null ? byId.get(topicId) : byName.get(name)
      const known = name ?? result?.name ?? null
      return item(known === null ? `topic with id ${topicId}` : topic(known), details, result)
    })
  },
  createPartitions(request, response) {
    const results = indexed(response.results, (it) => it.name)
    return request.topics.map((it) => item(topic(it.name), [`partitions ${it.count}`], results.get(it.name)))
  },
  deleteRecords(request, response) {
    const results = byTopic(response.topics, (it) => it.name)
    return request.topics.flatMap(({ name, partitions }) =>
      partitionItems(topic(name), partitions, results.get(name), (it) => ` before ${it.offset === -1 ? 'the end' : `offset ${it.offset}`}`),
    )
  },
  alterPartitionReassignments(request, response) {
    const results = byTopic(response.responses, (it) => it.name)
    return request.topics.flatMap(({ name, partitions }) =>
      partitionItems(topic(name), partitions, results.get(name), (it) =>
        it.replicas === null ? ' cancel' : ` to ${it.replicas.join(' ')}`,
      ),
    )
  },
  electLeaders({ electionType, topicPartitions }, { replicaElectionResults, errorCode = ErrorCode.NONE }) {
    const type = electionType === 0 ? 'preferred' : 'unclean'
    if (replicaElectionResults === undefined || errorCode !== ErrorCode.NONE)
      return (topicPartitions?.map((it) => topic(it.topic)) ?? ['all topics']).map((it) => item(it, [type], undefined))
    return replicaElectionResults.flatMap(({ topic: name, partitionResult }) =>
      partitionResult
        .filter((it) => it.errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
        .map((it) => item(topic(name), [`partition ${it.partitionId} ${type}`], it)),
    )
  },
  alterReplicaLogDirs(request, response) {
    const results = byTopic(response.results, (it) => it.topicName)
    const moves = request.dirs.flatMap(({ path, topics }) =>
      topics.flatMap(({ name, partitions }) =>
        partitionItems(
          topic(name),
          partitions.map((partitionIndex) => ({ partitionIndex })),
          results.get(name),
          () => ` to ${quoted(path)}`,
        ),
      ),
    )
    return [...storageItems(request, response), ...moves]
  },
  writeTxnMarkers: (request, response) =>
    request.markers.flatMap(({ producerId, transactionResult, topics }, index) => {
      const results = byTopic(response.markers?.[index]?.topics, (it) => it.name)
      const detail = ` ${transactionResult ? 'commit' : 'abort'} producer ${producerId}`
      return topics.flatMap(({ name, partitionIndexes }) =>
        partitionItems(
          topic(name),
          partitionIndexes.map((partitionIndex) => ({ partitionIndex })),
          results.get(name),
          () => detail,
        ),
      )
    }),

  alterConfigs: (request, response) => configItems(request.resources, response.responses),
  incrementalAlterConfigs: (request, response) => configItems(request.resources, response.responses),
  alterClientQuotas(request, response) {
    const results = indexed(response.entries, (it) => entityText(it.entity))
    return request.entries.map(({ entity, ops }) => {
      const details = ops.map(({ key, value, remove }) => (remove ? `delete ${nameText(key)}` : `set ${nameText(key)}=${value}`))
      return item(entityText(entity), details, results.get(entityText(entity)))
    })
  },
  alterUserScramCredentials({ deletions, upsertions }, response) {
    const results = indexed(response.results, (it) => it.user)
    const itemOf = (verb: string, { name, mechanism }: (typeof deletions)[number]): Item =>
      item(`user ${quoted(name)}`, [`${verb} ${codeText(scramMechanismTypes, mechanism)}`], results.get(name))
    return [...deletions.map((it) => itemOf('delete', it)), ...upsertions.map((it) => itemOf('set', it))]
  },
  exportScramUsers: () => [item('the credentials of all users', [], whole)],
  importScramUsers: (request, response) =>
    request.users.map(({ name, credentials }, index) => {
      const details = credentials.map((it) => `import ${codeText(scramMechanismTypes, it.mechanism)}`)
      return item(`user ${quoted(name)}`, details, response.users?.[index])
    }),
  createAcls: (request, response) => request.creations.map((it, index) => item(`ACL ${aclText(it)}`, [], response.results?.[index])),
  deleteAcls: (request, response) =>
    request.filters.flatMap((filter, index) => {
      const result = response.filterResults?.[index]
      const deleted = (result?.matchingAcls ?? []).map((it) =>
        item(`ACL ${aclText({ ...it, resourcePatternType: it.patternType ?? PatternType.LITERAL })}`, [], it),
      )
      if (deleted.length > 0) return deleted
      const text = aclText({
        ...filter,
        resourceType: filter.resourceTypeFilter,
        resourceName: filter.resourceNameFilter ?? '<any>',
        resourcePatternType: filter.patternTypeFilter,
        principal: filter.principalFilter ?? '<any>',
        host: filter.hostFilter ?? '<any>',
      })
      return [item(`ACLs matching ${text}`, ['none deleted'], result)]
    }),

  offsetCommit({ groupId, topics }, response, topicName) {
    const byName = byTopic(response.topics, (it) => it.name)
    const byId = byTopic(response.topics, (it) => it.topicId)
    return topics.flatMap(({ name, topicId, partitions }) => {
      const [known, result] = topicId === NO_UUID ? [name, byName.get(name)] : [topicName(topicId), byId.get(topicId)]
      return partitionItems(groupTopic(groupId, known), partitions, result, (it) => ` to offset ${it.committedOffset}`)
    })
  },
  offsetDelete({ groupId, topics }, response) {
    const results = byTopic(response.topics, (it) => it.name)
    return topics.flatMap(({ name, partitions }) => partitionItems(groupTopic(groupId, name), partitions, results.get(name)))
  },
  alterShareGroupOffsets({ groupId, topics }, response) {
    const results = byTopic(response.responses, (it) => it.topicName)
    return topics.flatMap(({ topicName, partitions }) =>
      partitionItems(groupTopic(groupId, topicName), partitions, results.get(topicName), (it) => ` to offset ${it.startOffset}`),
    )
  },
  deleteShareGroupOffsets({ groupId, topics }, response) {
    const results = indexed(response.responses, (it) => it.topicName)
    return topics.map(({ topicName }) => item(groupTopic(groupId, topicName), [], results.get(topicName)))
  },
  deleteGroups(request, response) {
    const results = indexed(response.results, (it) => it.groupId)
    return request.groupsNames.map((id) => item(group(id), [], results.get(id)))
  },
  leaveGroup: ({ groupId, members }, response) =>
    members.map((it, index) => item(group(groupId), [`remove ${quoted(it.groupInstanceId ?? it.memberId)}`], response.members?.[index])),

  updateFeatures(request, response) {
    const results = indexed(response.results, (it) => it.feature)
    return request.featureUpdates.map((it) =>
      item(`feature ${nameText(it.feature)}`, [`level ${it.maxVersionLevel}`], results.get(it.feature) ?? whole),
    )
  },
  unregisterBroker: ({ brokerId }) => [item(`broker ${brokerId}`, [], whole)],
  recordBackup: ({ location, id }) => [item(`backup location ${quoted(location)}`, [id === '' ? 'forget' : `record ${quoted(id)}`], whole)],
  unregisterController: ({ controllerId }) => [item(`controller ${controllerId}`, [], whole)],
  addRaftVoter: ({ voterId, listeners }) => [
    item(
      `voter ${voterId}`,
      listeners.map((it) => quoted(`${it.host}:${it.port}`)),
      whole,
    ),
  ],
  removeRaftVoter: ({ voterId }) => [item(`voter ${voterId}`, [], whole)],
  recoverMetadata: ({ brokers }) => [
    item(
      'cluster metadata',
      brokers.map((it) => `from broker ${it}`),
      whole,
    ),
  ],
  resolveRemoteHistory: (request) => [
    item(request.topic === null ? 'remote storage' : topic(request.topic), [nameText(request.action)], whole),
  ],
  alterMirror({ operation, link, settings, topics }, response) {
    const object = link === '' ? 'mirroring' : `link ${nameText(link)}`
    const verb = nameText(operation)
    const results = indexed(response.topics, (it) => it.name)
    if (topics.length > 0) return topics.map((it) => item(object, [`${verb} ${topic(it.name)}`], results.get(it.name) ?? whole))
    const source = settings?.bootstrapServers.map((it) => `source ${quoted(it.slice(it.lastIndexOf('@') + 1))}`) ?? []
    return [item(object, [verb, ...source, ...(settings?.topics.map((it) => `topics ${quoted(it)}`) ?? [])], whole)]
  },
}
