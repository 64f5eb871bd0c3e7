// Fits the settings of a topic in a backup to the cluster that restores it.
import { isControllerKey } from '../../metadata/controller-keys.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { keepsRecords } from '../../protocol/queues/part-configs.ts'
import { isRestorableKey, type NewCluster, restoredReplication } from '../restore-engine/new-cluster.ts'
import { expiresByAge } from '../restore-engine/retention.ts'
import { sendCreation } from '../topic-changes.ts'
import type { BackupTopic } from './manifest.ts'

export interface TopicOverrides {
  readonly replicationFactor?: number | undefined
  /** These replace the settings in the backup. */
  readonly configs?: RestoredTopic['configs'] | undefined
}

const minIsrKey = 'min.insync.replicas'
const finishedKey = 'odradek.share.finished.retention.ms'

/** The keys of the overrides that would delete records which the topic's stored settings keep. */
export function deletingKeys(source: BackupTopic, { configs = [] }: TopicOverrides): string[] {
  const deleting = configs.filter(({ name, value }) => {
    const limit = Number(source.configs[name] ?? source.inherited[name])
    return keepsRecords.some((it) => it.name === name && it.value !== value) && !(limit >= 0 && Number(value) >= limit)
  })
  return deleting.map((it) => it.name)
}

/** The controller validates the result. */
export async function planTopicSettings(
  client: AdminClient,
  cluster: NewCluster,
  name: string,
  source: BackupTopic,
  overrides: TopicOverrides,
) {
  const warnings: string[] = []
  const replication = restoredReplication(overrides.replicationFactor, source.replicationFactor, cluster)
  const { replicationFactor } = replication
  if (replicationFactor < source.replicationFactor)
    warnings.push(`It had ${source.replicationFactor} replicas, and gets ${replicationFactor}.`)
  if (source.configs['remote.storage.enable'] === 'true' && !cluster.hasTiering)
    warnings.push("This cluster has no tiered storage, so all records stay on the brokers' disks.")
  const isKept = ([key]: readonly [string, string]): boolean => isRestorableKey(key, cluster) && !isControllerKey(key)
  const chosen = new Map(overrides.configs?.map((it) => [it.name, it.value]))
  const own = new Map([...Object.entries(source.configs).filter(isKept), ...chosen])
  const configs = () => [...own].map(([key, value]) => ({ name: key, value }))

  /** Returns the effective settings. A backup of Kafka, or of a later release, can have keys that this cluster lacks. */
  async function validate(): Promise<ReadonlyMap<string, string | null>> {
    try {
      const topic = { name, partitions: source.partitions.length, replicationFactor, configs: configs() }
      return new Map((await sendCreation(client, topic, true)).configs?.map((it) => [it.name, it.value]))
    } catch (error) {
      const unknown = hasCode(error, 'INVALID_CONFIG') && error.reason === 'unknown-config' ? error.configKeys[0] : undefined
      if (unknown === undefined || chosen.has(unknown) || !own.delete(unknown)) throw error
      warnings.push(`This cluster does not support ${unknown}, so it is left out.`)
      return validate()
    }
  }

  const inherited = Object.entries(source.inherited).filter((it) => isKept(it) && !own.has(it[0]))
  // A topic's own setting can be valid only together with an inherited one, so the first validation has them all.
  for (const [key, value] of inherited) own.set(key, value)
  const effective = await validate()
  const defaults = await sendCreation(client, { name, partitions: 1, replicationFactor }, true)
  for (const { name: key, value } of defaults.configs ?? [])
    if (!chosen.has(key) && !(key in source.configs) && own.get(key) === value) own.delete(key)
  const pinned = inherited.filter(([key]) => own.has(key)).map((it) => it.join('='))
  if (pinned.length > 0) warnings.push(`This cluster has other defaults, so the topic keeps ${pinned.join(', ')} as its own settings.`)
  if (!chosen.has(minIsrKey) && Number(effective.get(minIsrKey)) > replicationFactor) {
    warnings.push(`Its ${minIsrKey} is lowered from ${effective.get(minIsrKey)} to ${replicationFactor}.`)
    own.set(minIsrKey, String(replicationFactor))
  }
  if (Number(effective.get(finishedKey) ?? -1) >= 0)
    warnings.push(`It deletes finished jobs by their timestamps. To keep old ones, pass -c ${finishedKey}=-1 on the first attempt.`)
  return { ...replication, configs: configs(), expiresByAge: expiresByAge(effective), warnings }
}
