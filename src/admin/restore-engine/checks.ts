// The checks that a restore from a backup and one from a bucket share.
import { Slots } from '../../base/concurrency/slots.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { abbreviated } from '../abbreviated.ts'
import { listAvailableGroups, seesAllGroups } from '../groups/list-groups.ts'
import { subscriptionOf } from '../groups/subscription.ts'
import { checkOwnsRemoteStore } from '../remote-history.ts'
import { diskFindings, type SpaceOptions } from './disk-space.ts'
import { type Finding, warnIfUnchecked } from './findings.ts'
import type { TopicState } from './new-cluster.ts'
import { retentionFindings } from './retention.ts'

export interface CheckOptions extends SpaceOptions {
  /** These replace the stored settings. */
  readonly configs?: RestoredTopic['configs'] | undefined
  readonly skipActiveGroups?: boolean | undefined
}

export interface CheckedTopic extends Pick<RestoredTopic, 'name' | 'replicationFactor' | 'configs'> {
  readonly state: TopicState
  /** By partition number. */
  readonly partitionBytes: readonly number[]
  readonly groupOffsets: readonly { readonly group: string }[]
  readonly expiresByAge: boolean
  /** The keys of `-c` that must not be applied to this topic. */
  readonly exemptKeys?: readonly string[]
}

const groupsAtOnce = 16

export async function checkTopics(client: AdminClient, topics: readonly CheckedTopic[], options: CheckOptions): Promise<Finding[]> {
  const fresh = topics.filter((it) => it.state === 'new')
  const begun = topics.filter((it) => it.state === 'interrupted' || it.state === 'restored')
  const pending = [...fresh, ...begun.filter((it) => it.state === 'interrupted')]
  const expiring = fresh.filter((it) => it.expiresByAge).map((it) => it.name)
  const checks = await Promise.all([
    warnIfUnchecked('active-groups', 'whether consumers are running', groupFindings(client, fresh, options)),
    warnIfUnchecked('ignored-settings', 'the settings of the earlier attempt', ignoredSettings(client, begun, options)),
    warnIfUnchecked('disk-space', 'the free disk space', storageFindings(client, pending, options)),
    warnIfUnchecked('retention', 'whether all brokers keep records with old timestamps', retentionFindings(client, expiring)),
  ])
  return [...checks.flat(), ...localStateFindings(pending)]
}

/** Members that have joined since an interrupted attempt have their offsets already, so only new topics count. */
async function groupFindings(client: AdminClient, topics: readonly CheckedTopic[], options: CheckOptions): Promise<Finding[]> {
  const wanted = new Set(topics.flatMap((it) => it.groupOffsets.map(({ group }) => group)))
  if (wanted.size === 0) return []
  const [listed, seesAll] = await Promise.all([listAvailableGroups(client), seesAllGroups(client)])
  const running = listed.groups.filter((it) => wanted.has(it.groupId) && it.state !== 'Empty')
  const slots = new Slots(groupsAtOnce)
  const readers = running.map(async (listing) => {
    const reads = await slots.run(() => subscriptionOf(client, listing))
    return topics.some((it) => reads(it.name) && it.groupOffsets.some(({ group }) => group === listing.groupId)) ? [listing.groupId] : []
  })
  const groups = (await Promise.all(readers)).flat()
  const unlisted = wanted.difference(new Set(listed.groups.map((it) => it.groupId)))
  const unchecked = uncheckedGroups([...unlisted], listed.unavailableBrokers, seesAll)
  if (groups.length === 0) return unchecked
  const isRefusal = options.skipActiveGroups !== true
  const cause = `These groups have running consumers or workers, which would repeat or skip the restored records: ${abbreviated(groups)}.`
  const remedy = `Stop them first${isRefusal ? ', or pass --skip-active-groups to leave them without their offsets' : ''}.`
  return [{ kind: 'active-groups', isRefusal, cause, remedy }, ...unchecked]
}

/** A group that no broker lists is stopped only if the list is complete. */
function uncheckedGroups(unlisted: readonly string[], unavailableBrokers: readonly number[], seesAll: boolean): Finding[] {
  if (unlisted.length === 0 || (seesAll && unavailableBrokers.length === 0)) return []
  const reason = seesAll
    ? `Broker ${unavailableBrokers.join(', ')} does not respond.`
    : 'You need Describe on the cluster to see all groups.'
  const cause = `Cannot check whether these groups have running consumers or workers: ${abbreviated(unlisted)}. ${reason}`
  return [{ kind: 'active-groups', isRefusal: false, cause, remedy: 'Check that before you continue.' }]
}

async function ignoredSettings(client: AdminClient, topics: readonly CheckedTopic[], options: CheckOptions): Promise<Finding[]> {
  const wanted = options.configs ?? []
  const keys = wanted.map((it) => it.name)
  const findings: Finding[] = []
  const add = (option: string, names: readonly string[], setting: string) => {
    const cause = `${option} has no effect on the topics of an earlier attempt: ${abbreviated(names)}.`
    const remedy = `Run "odradek topic alter TOPIC -c ${setting}", or delete the topic and restore it again.`
    if (names.length > 0) findings.push({ kind: 'ignored-settings', isRefusal: false, cause, remedy })
  }
  const names = topics.map((it) => it.name).filter((it) => it !== SCHEMAS_TOPIC)
  if (keys.length === 0 || names.length === 0) return findings
  const described = await describeConfigs(
    client,
    names.map((name) => ({ type: 'topic', name }) as const),
    { keys },
  )
  for (const { name, value } of wanted) {
    const differing = described.filter(({ configs }) => !configs.some((it) => it.name === name && it.value === value))
    const exempt = new Set(topics.filter((it) => it.exemptKeys?.includes(name)).map((it) => it.name))
    add(
      `-c ${name}`,
      differing.map((it) => it.name).filter((it) => !exempt.has(it)),
      `${name}=${value}`,
    )
  }
  return findings
}

/** A tiered topic may exceed the disks, but only while the cluster uploads. */
async function storageFindings(client: AdminClient, topics: readonly CheckedTopic[], options: CheckOptions): Promise<Finding[]> {
  const begun = topics.filter((it) => it.state === 'interrupted').map(({ name }) => ({ type: 'topic', name }) as const)
  const keys = ['remote.storage.enable']
  const settings = [...topics.filter((it) => it.state === 'new'), ...(await describeConfigs(client, begun, { keys }))]
  const tiered = new Set(
    settings.filter(({ configs }) => configs.some((it) => keys.includes(it.name) && it.value === 'true')).map((it) => it.name),
  )
  const conflicts = tiered.size === 0 ? [] : await warnIfUnchecked('remote-store', 'the owner of the remote store', ownerFindings(client))
  const local = conflicts.length > 0 ? topics : topics.filter((it) => !tiered.has(it.name))
  return [...conflicts, ...(await diskFindings(client, local, options))]
}

async function ownerFindings(client: AdminClient): Promise<Finding[]> {
  try {
    await checkOwnsRemoteStore(client)
    return []
  } catch (error) {
    if (!hasCode(error, 'POLICY_VIOLATION')) throw error
    const cause = `${error.message} This cluster uploads nothing, so tiered topics stay on its disks.`
    return [{ kind: 'remote-store', isRefusal: false, cause, remedy: 'If the old cluster is gone, run "odradek tiering take-over".' }]
  }
}

function localStateFindings(topics: readonly CheckedTopic[]): Finding[] {
  const names = topics.map((it) => it.name).filter((it) => it.endsWith('-changelog'))
  if (names.length === 0) return []
  const cause = `Kafka Streams computes wrong results from local state that is newer than its restored changelogs: ${abbreviated(names)}.`
  const remedy = 'Delete the state directory (state.dir) of every instance, and start them only after the restore is complete.'
  return [{ kind: 'local-state', isRefusal: false, cause, remedy }]
}
