// Reads the settings of a cluster for a backup. A part that the cluster refuses is an omission; a part that it fails to return is an error.
import type { Millis } from '../../base/units.ts'
import { ResourceType } from '../../config/alter.ts'
import { restoreLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode, isRetriableError } from '../../network/client/admin-error.ts'
import { describeConfigs, type ResourceConfigs } from '../../network/client/configs.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { moverGroupSuffix, pausedKey } from '../../protocol/queues/job-timers.ts'
import { aclsIfEnforced } from '../acls.ts'
import { liveBrokers } from '../broker-settings.ts'
import { listGroups } from '../groups/list-groups.ts'
import { clusterDefaults, ownConfigs, ownEntries } from '../own-configs.ts'
import { type EntityQuotas, listQuotas } from '../quotas.ts'
import { listUsers } from '../users.ts'
import type { Omission, OmissionKind } from './omissions.ts'
import { exportUsers } from './secrets.ts'
import { type ClusterSettings, type Configs, type GroupSettings, noSettings } from './settings-format.ts'
import { retryNowKey } from '../../protocol/queues/retry-now.ts'

export interface CaptureOptions {
  readonly passphrase?: string | undefined
  readonly usersSalt?: string | undefined
  /** The topics in the backup. */
  readonly topics: readonly string[]
  /** False for a backup of chosen topics, which has only the settings of groups. */
  readonly isWhole: boolean
}

/** Longer than a failover, and than the session of a dead broker. */
const retryMs: Millis = 120_000

/** A backup only names these. */
const uncopied = {
  'Mirror links': linkNames,
  'Client metrics subscriptions': subscriptionNames,
  'Delegation tokens': tokenOwners,
}

export async function captureSettings(
  client: AdminClient,
  { passphrase, usersSalt, topics, isWhole }: CaptureOptions,
): Promise<{ settings: ClusterSettings; omissions: Omission[] }> {
  const omissions: Omission[] = []
  const capture = <T>(kind: OmissionKind, part: string, read: () => Promise<T>) =>
    unlessRefused(client, `${part} are not in the backup.`, (text) => omissions.push({ kind, text }), read)
  const groups = (await capture('group-settings-refused', 'The settings of groups', () => readGroups(client, topics, omissions))) ?? []
  if (!isWhole) return { settings: { ...noSettings, groups }, omissions: distinct(omissions) }
  const acls = await capture('acls-refused', 'ACLs', () => aclsIfEnforced(client))
  const quotas = (await capture('quotas-refused', 'Quotas', () => listQuotas(client, {})))?.map(withFiniteValues) ?? []
  const users = (await capture('users-refused', 'Users', () => readUsers(client, passphrase, usersSalt))) ?? null
  const clusterConfigs =
    (await capture('cluster-settings-refused', 'Cluster-wide settings', () => readClusterConfigs(client, omissions))) ?? {}
  await capture('never-copied-unlisted', 'The settings of single brokers', () => nameBrokerConfigs(client, omissions))
  for (const [part, list] of Object.entries(uncopied)) {
    const names = (await capture('never-copied-unlisted', part, () => list(client))) ?? []
    if (names.length > 0) omissions.push({ kind: 'never-copied', text: `${part} are not in the backup: ${names.join(', ')}.` })
  }
  return {
    settings: { acls: acls ?? [], ...(acls === null && { hasNoAuthorizer: true }), quotas, groups, clusterConfigs, users },
    omissions: distinct(omissions),
  }
}

/** A repeated read reports its omissions again. */
function distinct(omissions: readonly Omission[]): Omission[] {
  return [...new Map(omissions.map((it) => [it.text, it])).values()]
}

/** Repeats `read` after a transient failure. If the cluster refuses it, reports `consequence` and the reason. */
export async function unlessRefused<T>(
  client: AdminClient,
  consequence: string,
  report: (text: string) => void,
  read: () => Promise<T>,
): Promise<T | undefined> {
  const attempt = () =>
    read().catch((error: unknown) => {
      if (error instanceof AdminError) return error
      throw error
    })
  const outcome = await client.retrying({ timeoutMs: retryMs }, attempt, isRetriableError)
  if (!(outcome instanceof AdminError)) return outcome
  if (!['CLUSTER_AUTHORIZATION_FAILED', 'UNSUPPORTED_VERSION', 'INVALID_ARGUMENT'].includes(outcome.code)) throw outcome
  report(`${consequence} ${outcome.message}`)
  return undefined
}

/** JSON has no infinity. */
function withFiniteValues({ entity, quotas }: EntityQuotas): EntityQuotas {
  return {
    entity,
    quotas: Object.fromEntries(Object.entries(quotas).map(([key, it]) => [key, Number.isFinite(it) ? it : Number.MAX_VALUE])),
  }
}

async function readGroups(client: AdminClient, topics: readonly string[], omissions: Omission[]): Promise<GroupSettings[]> {
  const listed = await unlessRefused(
    client,
    'The settings of groups that have never run may be missing, except for queues.',
    (text) => omissions.push({ kind: 'group-settings-unlisted', text }),
    async () => {
      // Kafka before 4.1 cannot list groups by their settings.
      if (((await client.version(apis.listConfigResources)) ?? 0) < 1) return undefined
      const { errorCode, configResources } = await client.toAny(apis.listConfigResources, { resourceTypes: [ResourceType.GROUP] })
      check(errorCode, 'list the groups that have settings')
      return configResources.map((it) => it.resourceName)
    },
  )
  // The group of a queue has the name of its topic.
  const candidates = listed ?? [...topics, ...(await listGroups(client)).map((it) => it.groupId)]
  const names = [...new Set(candidates)].filter((it) => it !== '').sort()
  const resources = names.map((name) => ({ type: 'group', name }) as const)
  const described = await describeConfigs(client, resources, { ignoreForbidden: true }).catch((error: unknown) => {
    // Kafka before 4.0 has no group settings.
    if (listed !== undefined || !hasCode(error, 'INVALID_REQUEST')) throw error
    return null
  })
  if (described === null) return []
  const readable = new Set(described.map((it) => it.name))
  const forbidden = names.filter((it) => !readable.has(it))
  if (forbidden.length > 0)
    omissions.push({
      kind: 'group-settings-denied',
      text: `The settings of these groups are not in the backup, because this user lacks DESCRIBE_CONFIGS on them: ${forbidden.join(', ')}.`,
      names: forbidden,
    })
  return described.map((it) => ({ groupId: it.name, configs: lastingConfigs(it) })).filter((it) => Object.keys(it.configs).length > 0)
}

/** Leaves out the keys through which `queue purge` and `queue retry-now` act. After a restore, nothing would resume paused movers. */
function lastingConfigs(group: ResourceConfigs): Configs {
  const isMoverGroup = group.name.endsWith(moverGroupSuffix)
  return Object.fromEntries(Object.entries(ownConfigs(group)).filter(([key]) => key !== (isMoverGroup ? pausedKey : retryNowKey)))
}

async function readUsers(client: AdminClient, passphrase: string | undefined, salt: string | undefined): Promise<ClusterSettings['users']> {
  if ((await listUsers(client)).length === 0) return null
  if ((await client.version(apis.exportScramUsers)) === undefined)
    throw new AdminError('UNSUPPORTED_VERSION', 'Kafka does not export credentials.')
  if (!passphrase) throw new AdminError('INVALID_ARGUMENT', 'Pass --passphrase-file, so that their credentials can be encrypted.')
  return exportUsers(client, passphrase, salt)
}

async function readClusterConfigs(client: AdminClient, omissions: Omission[]): Promise<Configs> {
  const described = await describeConfigs(client, [clusterDefaults])
  const hidden = described.flatMap(ownEntries).filter((it) => it.value === null)
  if (hidden.length > 0)
    omissions.push({
      kind: 'never-copied',
      text: `These cluster-wide settings are not in the backup, because the cluster hides their values: ${hidden.map((it) => it.name).join(', ')}.`,
    })
  return described.map(ownConfigs)[0] ?? {}
}

async function nameBrokerConfigs(client: AdminClient, omissions: Omission[]): Promise<void> {
  const brokers = (await liveBrokers(client)).map((id) => ({ type: 'broker', name: String(id) }) as const)
  for (const broker of await describeConfigs(client, brokers)) {
    const names = ownEntries(broker).map((it) => it.name)
    if (names.length > 0)
      omissions.push({
        kind: 'never-copied',
        text: `The settings of broker ${broker.name} alone are not in the backup: ${names.join(', ')}.`,
      })
  }
}

async function linkNames(client: AdminClient): Promise<string[]> {
  if ((await client.version(apis.describeMirrors)) === undefined) return []
  const { errorCode, errorMessage, links } = await client.toAny(apis.describeMirrors, { topics: [] })
  check(errorCode, 'list the mirror links', errorMessage)
  return links.map((it) => it.name).filter((it) => it !== restoreLink)
}

async function subscriptionNames(client: AdminClient): Promise<string[]> {
  const version = await client.version(apis.listConfigResources)
  if (version === undefined) return []
  // Version 0 has no types, and lists only subscriptions.
  const resourceTypes = version === 0 ? [] : [ResourceType.CLIENT_METRICS]
  const { errorCode, configResources } = await client.toAny(apis.listConfigResources, { resourceTypes })
  check(errorCode, 'list the client metrics subscriptions')
  return configResources.map((it) => it.resourceName)
}

/** Kafka returns only the tokens that this user may describe, and none to an anonymous client. */
async function tokenOwners(client: AdminClient): Promise<string[]> {
  if ((await client.version(apis.describeDelegationToken)) === undefined) return []
  const { errorCode, tokens } = await client.toAny(apis.describeDelegationToken, { owners: null })
  if (errorCode === ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED || errorCode === ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) return []
  check(errorCode, 'list the delegation tokens')
  return [...new Set(tokens.map((it) => `those of ${it.principalType}:${it.principalName}`))]
}
