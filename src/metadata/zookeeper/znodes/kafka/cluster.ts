import type { NodeId, Uuid } from '../../../../base/units.ts'
import { ClusterImage } from '../../../image.ts'
import { initialLevels } from '../../../kafka-features.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata-version.ts'
import { newRecord } from '../../../new-record.ts'
import type { MetadataRecord } from '../../../record-types.ts'
import { ELR_VERSION, supportedFeatures } from '../../../supported-features.ts'
import { numberIn, objectOf, parseObject, stringIn } from '../json.ts'
import { paths } from '../paths.ts'
import { userRecords } from '../users.ts'
import type { ZnodeTree } from '../znode-tree.ts'
import { aclRecords } from './acls.ts'
import { knownConfigRecords } from './configs.ts'
import type { Findings } from './findings.ts'
import { topicRecords } from './topics.ts'

const tokensPath = '/delegation_token/tokens'
const kraftMigrationPath = '/migration'

/** The znodes of a Kafka cluster that the migration reads. */
export const kafkaRoots: readonly string[] = [
  paths.topics,
  paths.topicConfigs,
  paths.brokerConfigs,
  paths.users,
  paths.clients,
  paths.ips,
  paths.literalAcls,
  paths.prefixedAcls,
  paths.feature,
  paths.producerIdBlock,
  '/admin/delete_topics',
  tokensPath,
  kraftMigrationPath,
]

/** The broker epoch of a migrated broker that has not started yet. No controller assigns it, because offset 0 is never a registration. */
export const MIGRATED_BROKER_EPOCH = 0

/**
 * Converts a stopped Kafka cluster to metadata records. The records and their order depend only on the znodes, so every node computes the
 * same. @throws ZnodeError if a znode is unreadable
 */
export function kafkaCluster(tree: ZnodeTree): Findings & { readonly records: readonly MetadataRecord[] } {
  const found: Findings = { obstacles: [], leftOut: [] }
  const topics = [...topicRecords(tree, found)]
  const image = new ClusterImage()
  for (const record of featureRecords()) image.apply(record)
  for (const record of brokerRecords(topics)) image.apply(record)
  for (const record of topics) image.apply(record)
  for (const record of knownConfigRecords(tree, found)) image.apply(record)
  for (const record of userRecords(tree)) image.apply(record)
  for (const record of aclRecords(tree)) image.apply(record)
  for (const record of producerIdRecords(tree)) image.apply(record)
  checkRemainingZnodes(tree, found)
  return { ...found, records: [...image.toRecords()] }
}

/**
 * The feature levels of a new cluster, without eligible leader replicas. That feature needs `min.insync.replicas` in the metadata, but here
 * it is in each broker's properties file.
 */
function featureRecords(): readonly MetadataRecord[] {
  return initialLevels(METADATA_VERSION_LATEST)
    .filter((it) => it.name !== ELR_VERSION)
    .map((it) => newRecord('featureLevel', METADATA_VERSION_LATEST, it))
}

/**
 * Registers every broker that has a replica as fenced. A broker that later reports this epoch as its previous one has lost no data since.
 * The registration lists the running release's features, so that a broker that starts late does not delay transactions or feature upgrades.
 */
function brokerRecords(topics: readonly MetadataRecord[]): readonly MetadataRecord[] {
  const ids = new Set(topics.flatMap((it) => (it.type === 'partition' ? it.message.replicas : [])))
  return [...ids]
    .sort((a, b) => a - b)
    .map((brokerId) =>
      newRecord('registerBroker', METADATA_VERSION_LATEST, {
        brokerId,
        brokerEpoch: MIGRATED_BROKER_EPOCH,
        incarnationId: incarnationOf(brokerId),
        endPoints: [],
        features: supportedFeatures.map(({ name, min, max }) => ({ name, minSupportedVersion: min, maxSupportedVersion: max })),
        rack: null,
        fenced: true,
        inControlledShutdown: false,
        logDirs: [],
      }),
    )
}

/** An incarnation id that belongs to no process, and that no later incarnation (`incarnationAfter`) can derive from. */
function incarnationOf(broker: NodeId): Uuid {
  const bytes = Buffer.alloc(16, 'migrated', 'latin1')
  bytes.writeUInt32BE(broker, bytes.length - 4)
  return bytes.toString('base64url')
}

/** ProducerIdBlockZNode. Every id in the block may have been assigned. */
function* producerIdRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  const text = tree.get(paths.producerIdBlock)
  if (text === undefined || text === '') return
  const block = parseObject(paths.producerIdBlock, text)
  yield newRecord('producerIds', METADATA_VERSION_LATEST, {
    brokerId: numberIn(paths.producerIdBlock, block, 'broker'),
    brokerEpoch: MIGRATED_BROKER_EPOCH,
    nextProducerId: Number(stringIn(paths.producerIdBlock, block, 'block_end')) + 1,
  })
}

function checkRemainingZnodes(tree: ZnodeTree, found: Findings): void {
  const tokens = tree.namesBelow(tokensPath).length
  if (tokens > 0) found.leftOut.push(`${tokens} delegation tokens: create new ones`)
  const features = tree.get(paths.feature) ?? ''
  if (features !== '') {
    for (const name of Object.keys(objectOf(paths.feature, parseObject(paths.feature, features)['features'] ?? {})))
      found.leftOut.push(`feature ${name}: the default level of a new cluster is used`)
  }
  const migration = tree.get(kraftMigrationPath) ?? ''
  if (migration !== '' && numberIn(kraftMigrationPath, parseObject(kraftMigrationPath, migration), 'kraft_controller_id') >= 0)
    found.obstacles.push("Kafka's own migration to KRaft has begun. Finish it or roll it back with Kafka.")
}
