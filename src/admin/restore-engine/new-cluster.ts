// Reads the cluster that a restore writes to.
import type { Timestamp, Uuid } from '../../base/units.ts'
import { version } from '../../base/version.ts'
import { restoreLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { apis } from '../../protocol/apis.ts'
import { limitedByHosts } from '../../protocol/default-replication-field.ts'
import { describeMirrors, type MirrorTopic } from '../mirrors/describe-mirrors.ts'

/** `exists` means that another topic has the name. */
export type TopicState = 'new' | 'interrupted' | 'restored' | 'exists'

export interface NewCluster {
  readonly clusterId: string | null
  readonly brokerCount: number
  readonly hasTiering: boolean
  readonly topicIds: ReadonlyMap<string | null, Uuid>
  /** The topics that a restore has created. */
  readonly restores: ReadonlyMap<string, MirrorTopic>
  readonly now: Timestamp
}

const systemKey = 'remote.log.storage.system.enable'
/** These describe the old cluster's brokers, or would keep the whole history on the new disks. */
const droppedKey = /\.replication\.throttled\.replicas$|^remote\.log\.copy\.disable$|^odradek\.remote\.recovery\.enable$/
const tieringKey = /^(?:odradek\.)?remote\.|^local\.retention\./

export function isPending({ state }: { readonly state: TopicState }): boolean {
  return state === 'new' || state === 'interrupted'
}

export function isRestorableKey(name: string, { hasTiering }: NewCluster): boolean {
  return !droppedKey.test(name) && (hasTiering || !tieringKey.test(name))
}

export async function readCluster(client: AdminClient, what: string): Promise<NewCluster> {
  if ((await client.version(apis.appendRestored)) === undefined)
    throw new AdminError('UNSUPPORTED_VERSION', `These nodes cannot restore ${what}. Connect to brokers of Odradek ${version}.`)
  const { clusterId, brokers, topics, described } = await readBrokers(client)
  const mirrors = await describeMirrors(client)
  return {
    clusterId,
    brokerCount: brokers.length,
    hasTiering: described.every(({ configs }) => configs.some((it) => it.name === systemKey && it.value === 'true')),
    topicIds: new Map(topics.map((it) => [it.name, it.topicId])),
    restores: new Map(mirrors.topics.filter((it) => it.link === restoreLink).map((it) => [it.name, it])),
    now: client.ports.clock.wall(),
  }
}

/** Starts again if a broker is fenced between the two requests. */
async function readBrokers(client: AdminClient) {
  const read = async () => {
    const metadata = await client.metadata(null)
    const resources = metadata.brokers.map((it) => ({ type: 'broker', name: String(it.nodeId) }) as const)
    try {
      return { ...metadata, described: await describeConfigs(client, resources, { keys: [systemKey] }) }
    } catch (error) {
      if (hasCode(error, 'BROKER_NOT_AVAILABLE')) return error
      throw error
    }
  }
  const outcome = await client.retrying({}, read, (it) => it instanceof AdminError)
  if (outcome instanceof AdminError) throw outcome
  return outcome
}

/**
 * The replication factor of a restored topic, as fields of its request. A backup does not show whether a user chose the earlier factor. With
 * a replica on every broker, the topic could not have had more, so it grows with the cluster.
 */
export function restoredReplication(chosen: number | undefined, earlier: number, { brokerCount }: NewCluster) {
  if (chosen !== undefined || earlier < brokerCount) return { replicationFactor: chosen ?? earlier }
  return { replicationFactor: brokerCount, ...limitedByHosts }
}
