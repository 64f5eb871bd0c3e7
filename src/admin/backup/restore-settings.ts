// Adds the settings of a backup that a cluster lacks. Nothing is replaced, so each step can be repeated.
import { chunked } from '../../base/grouped.ts'
import { deadLetterKeys, deadLetterPrefixOf } from '../../config/dead-letter-configs.ts'
import { brokerKey } from '../../config/layers.ts'
import { serverSynonym, topicConfigs } from '../../config/topic-configs.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { brokerError, check, hasCode } from '../../network/client/admin-error.ts'
import { alterConfigs, type ConfigResource, describeConfigs, hasApplied, type ResourceChanges } from '../../network/client/configs.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { ScramUser } from '../../protocol/messages/scram-transfer.ts'
import { formerNamesIn, formerNamesKey } from '../../protocol/queues/layout.ts'
import type { AclBinding } from '../acl-bindings.ts'
import { aclsIfEnforced, createAcls, keyOf } from '../acls.ts'
import { liveBrokers } from '../broker-settings.ts'
import { counted } from '../counted.ts'
import { awaitPropagation, changeConfigs } from '../propagation.ts'
import { entityKey, entityLabel, type EntityQuotas, listQuotas } from '../quotas.ts'
import { listUsers } from '../users.ts'
import { clusterDefaults, ownConfigs } from '../own-configs.ts'
import { unlessRefused } from './cluster-settings.ts'
import { decryptUsers, importUsers } from './secrets.ts'
import type { ClusterSettings, Configs, GroupSettings } from './settings-format.ts'
import { clusterNameKey } from '../../config/tables/cluster-name.ts'

export interface SettingsOptions {
  /** False for a restore of chosen topics, which adds only the settings of their groups. */
  readonly isWhole: boolean
  /** The name in the cluster of each restored topic, by its name in the backup. */
  readonly topics: ReadonlyMap<string, string>
  /** The groups with offsets in these topics. */
  readonly groupIds: readonly string[]
  readonly passphrase?: string | undefined
  readonly skipAcls?: boolean | undefined
  readonly skipUsers?: boolean | undefined
}

/** The settings that the cluster lacks. */
export interface SettingsPlan extends Pick<ClusterSettings, 'acls' | 'quotas' | 'groups' | 'clusterConfigs'> {
  readonly users: readonly string[]
  /** The group of a queue has the name of its topic, so it follows a renamed topic. */
  readonly groupRenames: ReadonlyMap<string, string>
  readonly warnings: readonly string[]
  /** A function, so that a printed plan has no secret. */
  readonly credentials: () => readonly ScramUser[]
}

/** Listeners, addresses, plug-ins, threads, memory and disk rates. */
const machineSettings =
  /^(listener\.|max\.connection|config\.providers|metric\.reporters|replica\.alter\.log\.dirs)|\.thread|\.fetchers$|\.buffer\.|\.cache|\.state\.max\./
const topicDefaults: ReadonlySet<string | undefined> = new Set([...topicConfigs.keys()].map(serverSynonym))
const quotasPerRequestMax = 2_000
const clusterAclsPerRequestMax = 10_000

/** Changes nothing. Rejects if the backup has users, and the passphrase is wrong or missing. */
export async function planSettings(client: AdminClient, settings: ClusterSettings, options: SettingsOptions): Promise<SettingsPlan> {
  const { isWhole, topics, passphrase, skipUsers = false } = options
  const allUsers = isWhole && !skipUsers && settings.users !== null ? decryptUsers(settings.users, passphrase) : []
  const warnings: string[] = []
  const plan = <T>(part: string, read: () => Promise<T>) =>
    unlessRefused(client, `${part} are not restored.`, (text) => warnings.push(text), read)
  const { wanted, groupRenames } = chosenGroups(settings, options, warnings)
  const groups = (await plan('The settings of groups', () => missingGroups(client, wanted, warnings))) ?? []
  const users = (await plan('Users', () => missingUsers(client, allUsers, warnings))) ?? []
  const rest = {
    acls: (isWhole && options.skipAcls !== true && (await plan('ACLs', () => missingAcls(client, settings, warnings)))) || [],
    quotas: (isWhole && (await plan('Quotas', () => missingQuotas(client, settings.quotas, warnings)))) || [],
    clusterConfigs:
      (isWhole && (await plan('Cluster-wide settings', () => missingClusterConfigs(client, settings.clusterConfigs, topics, warnings)))) ||
      {},
  }
  return { ...rest, groups, groupRenames, users: users.map((it) => it.name), credentials: () => users, warnings: [...new Set(warnings)] }
}

/** Call it before a topic becomes writable, so that a queue never runs without its settings. */
export async function applyGroupSettings(client: AdminClient, plan: SettingsPlan): Promise<void> {
  const groups = await missingGroups(client, plan.groups, [])
  const changes = groups.map((it) => changesOf({ type: 'group', name: it.groupId }, it.configs))
  await alterConfigs(client, changes)
  const last = changes.at(-1)
  if (last !== undefined) await awaitPropagation(client, (broker, attempt) => hasApplied(client, broker, last, attempt))
}

/**
 * Call it last, because quotas may slow this client, and ACLs may remove its rights. Every step needs only rights on the cluster, so the
 * ACLs of the cluster go last, in one request. A restore can take hours, so each step checks again what exists.
 */
export async function applySettings(client: AdminClient, plan: SettingsPlan): Promise<{ warnings: string[] }> {
  const warnings: string[] = []
  if (Object.keys(plan.clusterConfigs).length > 0) {
    const present = (await describeConfigs(client, [clusterDefaults])).map(ownConfigs)[0] ?? {}
    const missing = withoutPresent('The cluster', plan.clusterConfigs, present, warnings)
    if (Object.keys(missing).length > 0) await changeConfigs(client, changesOf(clusterDefaults, missing))
  }
  warnings.push(...(await importUsers(client, plan.credentials())))
  const ofCluster = plan.acls.filter((it) => it.resourceType === 'CLUSTER')
  // An interruption or a refused DENY must not leave an ALLOW without its exceptions.
  for (const permission of ['DENY', 'ALLOW'])
    await createAcls(
      client,
      plan.acls.filter((it) => it.resourceType !== 'CLUSTER' && it.permission === permission),
      { areCopies: true },
    )
  await addQuotas(client, await missingQuotas(client, plan.quotas, warnings), warnings)
  await createAcls(client, ofCluster, { perRequest: clusterAclsPerRequestMax, areCopies: true })
  return { warnings }
}

function chosenGroups({ groups }: ClusterSettings, { isWhole, topics, groupIds }: SettingsOptions, warnings: string[]) {
  const withOffsets = new Set(groupIds)
  const groupRenames = new Map<string, string>()
  const chosen = groups.filter(({ groupId }) => isWhole || withOffsets.has(groupId) || topics.has(groupId))
  const wanted = chosen.map((group): GroupSettings => {
    const dead = group.configs[deadLetterKeys.topicName]
    if (!dead) return group
    const groupId = topics.get(group.groupId) ?? group.groupId
    const newDead = topics.get(dead) ?? dead
    const prefix = deadLetterPrefixOf(new Map())
    if (groupId !== group.groupId) groupRenames.set(group.groupId, groupId)
    if (!topics.has(dead)) warnings.push(`Group ${groupId} uses dead-letter topic ${dead}, which is not among the restored topics.`)
    if (dead.startsWith(prefix) && !newDead.startsWith(prefix))
      warnings.push(
        `Brokers write dead letters to ${newDead} only if its name starts with ${deadLetterKeys.namePrefix}, by default ${prefix}`,
      )
    const { [formerNamesKey]: earlier, ...configs } = group.configs
    // In the original dead-letter topic, the earlier names belong to the original queue.
    const names = newDead === dead && groupId !== group.groupId ? [] : [...formerNamesIn(earlier), group.groupId]
    const former = names.filter((it) => it !== groupId).join()
    return { groupId, configs: { ...configs, [deadLetterKeys.topicName]: newDead, ...(former !== '' && { [formerNamesKey]: former }) } }
  })
  // A renamed queue takes the place of another group of that name.
  const taken = new Set(groupRenames.values())
  return { groupRenames, wanted: wanted.filter((it, at) => it.groupId !== chosen[at]?.groupId || !taken.has(it.groupId)) }
}

/** A group with any setting of its own is left alone, because settings depend on each other. */
async function missingGroups(client: AdminClient, groups: readonly GroupSettings[], warnings: string[]): Promise<GroupSettings[]> {
  const resources = groups.map(({ groupId }) => ({ type: 'group', name: groupId }) as const)
  const described = await describeConfigs(client, resources, { ignoreForbidden: true })
  const present = new Map(described.map((it) => [it.name, ownConfigs(it)]))
  const missing: GroupSettings[] = []
  for (const { groupId, configs } of groups) {
    const own = present.get(groupId)
    if (own === undefined) warnings.push(`The settings of group ${groupId} are not restored: this user lacks DESCRIBE_CONFIGS on it.`)
    else if (Object.keys(own).length === 0)
      missing.push({ groupId, configs: await accepted(client, { type: 'group', name: groupId }, configs, warnings) })
    else if (Object.entries(configs).some(([name, value]) => own[name] !== value))
      warnings.push(`Group ${groupId} keeps its settings, which differ from the backup.`)
  }
  return missing.filter((it) => Object.keys(it.configs).length > 0)
}

/** A user that exists gets no further mechanism, which would bring back an old password. */
async function missingUsers(client: AdminClient, users: readonly ScramUser[], warnings: string[]): Promise<ScramUser[]> {
  if (users.length === 0) return []
  if ((await client.version(apis.importScramUsers)) === undefined)
    throw brokerError(ErrorCode.UNSUPPORTED_VERSION, 'import credentials', 'every node must run Odradek')
  const present = new Set((await listUsers(client)).map((it) => it.user))
  const kept = users.filter((it) => present.has(it.name)).map((it) => it.name)
  if (kept.length > 0) warnings.push(`These users exist, and keep their passwords: ${kept.join(', ')}.`)
  return users.filter((it) => !present.has(it.name))
}

async function missingAcls(client: AdminClient, { acls, hasNoAuthorizer }: ClusterSettings, warnings: string[]): Promise<AclBinding[]> {
  if (acls.length === 0 && hasNoAuthorizer !== true) return []
  const present = await aclsIfEnforced(client)
  if (present === null) {
    if (acls.length > 0)
      warnings.push(
        `The cluster has no authorizer, so every client has all rights, and the backup's ${counted(acls.length, 'ACL')} cannot be restored. Set authorizer.class.name on every node first.`,
      )
    return []
  }
  if (hasNoAuthorizer === true)
    warnings.push('The backup is from a cluster without an authorizer, so it has no ACLs. Create ACLs for its applications.')
  const keys = new Set(present.map(keyOf))
  return acls.filter((it) => !keys.has(keyOf(it)))
}

async function missingQuotas(client: AdminClient, wanted: readonly EntityQuotas[], warnings: string[]): Promise<EntityQuotas[]> {
  if (wanted.length === 0) return []
  const present = new Map((await listQuotas(client, {})).map((it) => [entityKey(it.entity), it.quotas]))
  return wanted
    .map((it) => ({
      ...it,
      quotas: withoutPresent(`The quota of ${entityLabel(it.entity)}`, it.quotas, present.get(entityKey(it.entity)) ?? {}, warnings),
    }))
    .filter((it) => Object.keys(it.quotas).length > 0)
}

async function addQuotas(client: AdminClient, wanted: readonly EntityQuotas[], warnings: string[]): Promise<void> {
  for (const chunk of chunked(wanted, quotasPerRequestMax)) {
    const entries = chunk.map(({ entity, quotas }) => ({
      entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
      ops: Object.entries(quotas).map(([key, value]) => ({ key, value, remove: false })),
    }))
    const response = await client.toController(
      apis.alterClientQuotas,
      { entries, validateOnly: false },
      { errorCodes: (it) => it.entries.map((entry) => entry.errorCode) },
    )
    for (const { entity, errorCode, errorMessage } of response.entries) {
      const action = `restore the quotas of ${entityLabel(Object.fromEntries(entity.map((it) => [it.entityType, it.entityName])))}`
      if (errorCode === ErrorCode.INVALID_REQUEST) warnings.push(brokerError(errorCode, action, errorMessage).message)
      else check(errorCode, action, errorMessage)
    }
  }
}

async function missingClusterConfigs(
  client: AdminClient,
  wanted: Configs,
  topics: SettingsOptions['topics'],
  warnings: string[],
): Promise<Configs> {
  const keys = Object.keys(wanted)
  if (keys.length === 0) return {}
  const brokers = await liveBrokers(client)
  const resources = brokers.map((id) => ({ type: 'broker', name: String(id) }) as const)
  // A dynamic default would override server.properties, also where that has a synonym such as log.retention.hours.
  const present = (await describeConfigs(client, resources, { keys, includeSynonyms: true }))
    .flatMap((it) => it.configs)
    .filter((it) =>
      [it, ...(it.synonyms ?? [])].some(({ source }) => source === 'STATIC_BROKER_CONFIG' || source === 'DYNAMIC_DEFAULT_BROKER_CONFIG'),
    )
  const restored = new Set([SCHEMAS_TOPIC, ...topics.values()])
  const hasOtherTopics = (await client.metadata(null)).topics.some((it) => !it.isInternal && !restored.has(it.name ?? ''))
  const objection = (name: string, value: string): string | null => {
    if (brokerKey(name) === undefined) return 'Odradek has no such setting'
    if (name === clusterNameKey.name) return 'each cluster has its own name'
    if (machineSettings.test(name)) return 'it depends on the machines'
    if (name === 'min.insync.replicas' && Number(value) > brokers.length) return `the cluster has ${counted(brokers.length, 'broker')}`
    return hasOtherTopics && topicDefaults.has(name) ? 'it would change the topics that the cluster already has' : null
  }
  const missing = withoutPresent(
    'The cluster',
    wanted,
    Object.fromEntries(present.map((it) => [it.name, it.value ?? 'another value'])),
    warnings,
  )
  const applicable = Object.entries(missing).filter(([name, value]) => {
    const reason = objection(name, value)
    if (reason !== null) warnings.push(`The cluster-wide ${name}=${value} is not restored: ${reason}.`)
    return reason === null
  })
  return accepted(client, clusterDefaults, Object.fromEntries(applicable), warnings)
}

function withoutPresent<T extends string | number>(
  owner: string,
  wanted: Readonly<Record<string, T>>,
  present: Readonly<Record<string, T>>,
  warnings: string[],
): Record<string, T> {
  const missing = Object.entries(wanted).filter(([name, value]) => {
    if (!Object.hasOwn(present, name)) return true
    if (present[name] !== value) warnings.push(`${owner} keeps ${name}=${present[name]}; the backup has ${value}.`)
    return false
  })
  return Object.fromEntries(missing)
}

/** The settings that pass the cluster's validation together. Another cluster may have other bounds. */
async function accepted(client: AdminClient, resource: ConfigResource, configs: Configs, warnings: string[]): Promise<Configs> {
  const refusalOf = (it: Configs): Promise<string | null> =>
    alterConfigs(client, [changesOf(resource, it)], { validateOnly: true }).then(
      () => null,
      (error: unknown) => {
        if (!hasCode(error, 'INVALID_CONFIG', 'INVALID_REQUEST')) throw error
        return error.message
      },
    )
  if (Object.keys(configs).length === 0 || (await refusalOf(configs)) === null) return configs
  let valid: Configs = {}
  for (const [name, value] of Object.entries(configs)) {
    const refusal = await refusalOf({ ...valid, [name]: value })
    if (refusal === null) valid = { ...valid, [name]: value }
    else warnings.push(`${name}=${value} is not restored. ${refusal}`)
  }
  return valid
}

function changesOf(resource: ConfigResource, configs: Configs): ResourceChanges {
  return { ...resource, changes: Object.entries(configs).map(([name, value]) => ({ name, value, operation: 'set' })) }
}
