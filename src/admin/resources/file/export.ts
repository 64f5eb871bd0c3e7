// A cluster's resources in the shape of a resource file. A resource that the file cannot hold completely is omitted with a warning,
// because `apply` would remove the rest of it.
import { deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { parseRateLimit, rateLimitKey } from '../../../config/queue-rate-limit.ts'
import { clusterNameKey } from '../../../config/tables/cluster-name.ts'
import { durationText, withUnit } from '../../../config/value-units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { hasCode } from '../../../network/client/admin-error.ts'
import { type ConfigEntry, describeConfigs } from '../../../network/client/configs.ts'
import { groupPrefix } from '../../../network/security/principal.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { deadLetterConfigs } from '../../../protocol/queues/part-configs.ts'
import { abbreviated } from '../../abbreviated.ts'
import type { AclBinding } from '../../acl-bindings.ts'
import { keyOf, listAcls } from '../../acls.ts'
import { staticKeys } from '../../broker-settings.ts'
import { nodePrincipals } from '../../node-rights.ts'
import { clusterDefaults, ownEntries } from '../../own-configs.ts'
import { settingsOf } from '../../queues/new-settings.ts'
import { queueKeys } from '../../queues/queue.ts'
import { listQuotas } from '../../quotas.ts'
import { unmatchableReason } from '../../unmatchable.ts'
import { listUsers } from '../../users.ts'
import type { DeclaredConfig, Resources } from '../declared.ts'
import { reservedTopicsOf } from '../queue-names.ts'
import { confirmedText } from '../implausible-values.ts'
import { checkResources } from './check.ts'
import { readState, type ResourceState, type TopicState } from '../read-state.ts'

type Fields = Record<string, unknown>
type Entry = readonly [string, unknown]

const aclLists = { TOPIC: 'topics', GROUP: 'groups', TRANSACTIONAL_ID: 'transactionalIds' }

/** `owners` names the known owner of a cluster-wide key, as in `the directory cluster sets it`. */
export async function exportResources(
  client: AdminClient,
  owners: ReadonlyMap<string, string> = new Map(),
): Promise<{ resources: Fields; warnings: string[] }> {
  const warnings: string[] = []
  const omit = (what: string, names: readonly string[]): void => {
    if (names.length > 0) warnings.push(`Omitted ${what}: ${abbreviated(names)}.`)
  }
  /** Null if the cluster has no such list, or refuses it. */
  const read = <T>(what: string, reading: Promise<T>): Promise<T | null> =>
    reading.catch((error: unknown) => {
      if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED', 'UNSUPPORTED_VERSION')) warnings.push(`Omitted the ${what}. ${error.message}`)
      else if (!hasCode(error, 'SECURITY_DISABLED')) throw error
      return null
    })
  const checked = (part: Fields, name = 'Omitted'): Resources | null => {
    try {
      return checkResources(part, { name })
    } catch (error) {
      if (!hasCode(error, 'INVALID_ARGUMENT')) throw error
      warnings.push(...error.message.split('\n'))
      return null
    }
  }
  const section = (key: string, entries: readonly Entry[]) => sorted(entries.filter(([name, body]) => checked({ [key]: { [name]: body } })))

  const state = await readState(client, 'all')
  const defaults = (await read('cluster-wide settings', describeConfigs(client, [clusterDefaults])))?.flatMap(ownEntries) ?? []
  const credentials = (await read('SCRAM users', listUsers(client))) ?? []
  const acls = await read('ACLs', listAcls(client, [{}]))
  const quotas = (await read('quotas', listQuotas(client, {}))) ?? []
  if (acls !== null || warnings.length > 0) warnings.push('The file has only the topics and queues that this login may describe.')
  if (credentials.length > 0) warnings.push('The file has no passwords. To create a user elsewhere, add "password: { env: VARIABLE }".')

  const byPrincipal = Map.groupBy(acls ?? [], (it) => it.principal)
  const principals = [...new Set([...credentials.map((it) => `User:${it.user}`), ...byPrincipal.keys()])]
  const nodes = principals.length === 0 ? [] : await nodePrincipals(client)
  const isUser = (principal: string): boolean => principal.startsWith('User:') && !nodes.includes(principal)
  const isGroup = (principal: string): boolean => principal.startsWith(groupPrefix)
  omit(
    'the settings with hidden values',
    defaults.flatMap((it) => (it.value === null ? it.name : [])),
  )
  omit(
    'the principals of nodes, or of another type than User and Group',
    principals.filter((it) => !isUser(it) && !isGroup(it)),
  )

  const entryOf = (principal: string): Entry[] => {
    const kind = isGroup(principal) ? 'group' : 'user'
    const [name, own = []] = [principal.slice(principal.indexOf(':') + 1), byPrincipal.get(principal)]
    const body = acls === null ? {} : { acls: aclEntries(own) }
    const declared = checked({ [`${kind}s`]: { [name]: body } })
    if (declared === null) return []
    const keys = new Set((declared.users ?? declared.groups)?.[0]?.acls?.map(keyOf))
    if (own.every((it) => keys.has(keyOf(it)))) return [[name, body]]
    omit(`a ${kind} with an ACL that the file cannot express`, [name])
    return []
  }
  const { topics, queues } = topicEntries(state, omit)
  const deadLetterNames = [...state.groups].filter(([name, own]) => deadLetterTopicOf(own) !== `dlq.${name}`).map(([name]) => name)
  omit('the custom name of the dead-letter topic of these queues', deadLetterNames)
  // With the name, the file would rename each cluster that it is applied to.
  const unnamed = defaults.filter((it) => it.name !== clusterNameKey.name && it.value !== null)
  const config = (await withoutOwned(client, unnamed, owners, warnings)).filter(({ name, value }) =>
    checked({ cluster: { config: { [name]: value } } }),
  )
  const resources = withoutEmpty({
    cluster: withoutEmpty({ config: configFields(config.map((it) => [it.name, it.value])) }),
    topics: section('topics', topics),
    queues: section('queues', queues),
    users: sorted(principals.filter(isUser).flatMap(entryOf)),
    groups: sorted(principals.filter(isGroup).flatMap(entryOf)),
    quotas: quotas
      .map(({ entity, quotas: values }) =>
        withoutEmpty({ user: entity['user'], clientId: entity['client-id'], ip: entity['ip'], ...quotaFields(values) }),
      )
      .filter((it) => checked({ quotas: [it] }, `Omitted ${JSON.stringify(it)}`)),
  })
  const useless = [...(acls ?? []), ...quotas].map(unmatchableReason).flatMap((it) => (it?.isRefused === true ? it.message : []))
  return { resources, warnings: [...warnings, ...new Set(useless)] }
}

/** A file with a key of another owner would undo that owner's next change. The cluster records no owner, so each omission is named. */
async function withoutOwned(
  client: AdminClient,
  entries: readonly ConfigEntry[],
  owners: ReadonlyMap<string, string>,
  warnings: string[],
): Promise<ConfigEntry[]> {
  const inFiles = entries.length === 0 ? new Set() : await staticKeys(client)
  return entries.filter(({ name, value }) => {
    // With eligible leader replicas, the controller copies this key from its file (KIP-966).
    const ofController = name === 'min.insync.replicas' ? 'the controller writes it itself' : undefined
    const owner = owners.get(name) ?? ofController ?? (inFiles.has(name) ? "the brokers' configuration file sets it" : undefined)
    if (owner !== undefined) warnings.push(`Omitted the cluster-wide setting ${name}=${value}, because ${owner}.`)
    return owner === undefined
  })
}

function topicEntries(state: ResourceState, omit: (what: string, names: readonly string[]) => void) {
  const reserved = new Set([...state.groups.keys()].flatMap(reservedTopicsOf))
  const byOmission = Map.groupBy(
    [...state.topics.values()].filter((it) => it.owner === null || it.owner === 'mirror'),
    ({ name, owner, kind }) => {
      if (owner === 'mirror') return 'the topics of a mirror or a restore'
      if (reserved.has(name)) return 'the topics and queues whose name a file reserves for a part of another queue'
      return kind === 'queue-with-unread-group' ? 'the queues on whose group this login lacks DescribeConfigs' : null
    },
  )
  for (const [what, own] of byOmission)
    if (what !== null)
      omit(
        what,
        own.map((it) => it.name),
      )
  const [topics, queues]: [Entry[], Entry[]] = [[], []]
  for (const topic of byOmission.get(null) ?? []) {
    const group = state.groups.get(topic.name)
    if (group === undefined) topics.push([topic.name, topicFields(topic, topic.config)])
    else queues.push([topic.name, queueFields(topic, group, state)])
  }
  return { topics, queues }
}

function configFields(config: Iterable<readonly [string, string | null]>): Fields {
  return sorted(Array.from(config, ([key, value]) => [key, readable(key, value)]))
}

function quotaFields(values: Readonly<Record<string, number>>): Fields {
  return sorted(Object.entries(values).map(([key, it]) => [key, Number.isSafeInteger(it) ? readable(key, String(it)) : it]))
}

function topicFields({ partitions, replicationFactor }: TopicState, own: DeclaredConfig, options: Fields = {}): Fields {
  return withoutEmpty({ partitions: partitions.length, replicationFactor, ...options, config: configFields(own) })
}

function differences(own: ConfigLayer, usual: readonly { name: string; value: string }[]): Map<string, string | null> {
  const config = new Map<string, string | null>(own)
  for (const { name, value } of usual) {
    if (own.get(name) === value) config.delete(name)
    else if (!own.has(name)) config.set(name, null)
  }
  return config
}

/** Lists only the settings that differ from those of a new queue with the same options. */
function queueFields(topic: TopicState, group: ConfigLayer, { topics }: ResourceState): Fields {
  const usual = settingsOf({ name: topic.name }, '', undefined, deadLetterConfigs(topic.config))
  const config = differences(topic.config, usual.topic)
  const options: Fields = {}
  for (const [option, key] of Object.entries(queueKeys)) {
    const value = group.get(key) ?? topic.config.get(key) ?? ''
    // An option cannot be -1 or almost infinite.
    if (!/^\d{1,11}$/.test(value) && !group.has(key)) continue
    const word = option.replace(/Ms$/, '')
    options[word] = readable(key, value, word)
    config.delete(key)
  }
  const limit = parseRateLimit(group.get(rateLimitKey))
  if (limit !== null) options['rateLimit'] = { max: limit.max, per: durationText(String(limit.perMs)) }
  if (topics.get(timerTopicOf(topic.name))?.owner === 'queue') options['jobDelays'] = true
  const dead = topics.get(deadLetterTopicOf(group) ?? '')
  if (dead?.owner === 'queue') options['deadLetterConfig'] = configFields(differences(dead.config, usual.dead))
  return topicFields(topic, config, options)
}

/** One entry for all resources with the same rights. */
function aclEntries(acls: readonly AclBinding[]): Fields[] {
  const byResource = Map.groupBy(acls, (it) => keyOf({ ...it, operation: 'ALL' }))
  const rightsOf = (acl: AclBinding): Fields => ({
    operations: byResource.get(keyOf({ ...acl, operation: 'ALL' }))?.map((it) => it.operation.toLowerCase().replaceAll('_', '-')),
    prefixed: acl.patternType === 'PREFIXED' || undefined,
    deny: acl.permission === 'DENY' || undefined,
    hosts: acl.host === '*' ? [] : [acl.host],
  })
  return Array.from(Map.groupBy(acls, (it) => JSON.stringify(rightsOf(it))).values(), (same) => {
    const namesOf = (type: string) => [...new Set(same.filter((it) => it.resourceType === type).map((it) => it.resourceName))]
    const lists = Object.fromEntries(Object.entries(aclLists).map(([type, key]) => [key, namesOf(type)]))
    return withoutEmpty({ ...lists, cluster: namesOf('CLUSTER').length > 0 || undefined, ...(same[0] && rightsOf(same[0])) })
  })
}

/** A number that a double cannot hold stays text. `word` is the file's name for the key. */
function readable(key: string, text: string | null, word = key): unknown {
  if (text === null || !/^(?:0|-?[1-9]\d{0,14})$/.test(text)) return text
  const written = confirmedText(word, withUnit(key, text))
  return written === text ? Number(text) : written
}

function sorted(entries: readonly Entry[]): Fields {
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

function withoutEmpty(fields: Fields): Fields {
  const isEmpty = (it: unknown): boolean => it === undefined || (typeof it === 'object' && it !== null && Object.keys(it).length === 0)
  return Object.fromEntries(Object.entries(fields).filter(([, it]) => !isEmpty(it)))
}
