import { messageOf } from '../../../base/log-text.ts'
import type { Epoch, NodeId, Uuid } from '../../../base/units.ts'
import { changedPartitions, type ClusterChanges } from '../../changes.ts'
import { ClusterImage } from '../../image.ts'
import { decodeRecord, encodeRecord } from '../../record-frame.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { clusterRecords, planBroker, planControllers, planFeatures, planMigration, planProducerIds } from './cluster.ts'
import { configRecords, planConfig } from './configs.ts'
import { updateCopies } from './copies.ts'
import { ZnodeError } from './json.ts'
import { paths, persistentPaths } from './paths.ts'
import { planAcls, planTokens, securityRecords } from './security.ts'
import { extrasPath, partitionZnodes, topicPath, topicRecords, topicText } from './topics.ts'
import { planUsers, userRecords } from './users.ts'
import { inverseOf, type Znode, type ZnodeChange, ZnodePlan, ZnodeTree } from './znode-tree.ts'

/**
 * Maps the cluster's metadata image to znodes and back.
 *
 * 1. The znodes hold the replayed metadata log: for all record types, the image read from them (`recordsIn`) equals the image of the
 *    records passed to `apply`. The order of creation is not preserved.
 * 2. `apply` returns exactly the znode changes for one batch, in an order that ZooKeeper accepts.
 * 3. A change holds a znode's new content, not a delta, so a list of changes can safely be reapplied, in whole or from the middle.
 * 4. The records of a metadata transaction that is open at the end of a batch are stored unchanged in `/odradek/transaction`.
 */
export class ImageInZnodes {
  /** Callers only read these two. */
  readonly tree: ZnodeTree
  readonly image = new ClusterImage()
  /** The records of the open transaction, including its BeginTransactionRecord. */
  private pending: MetadataRecord[] = []

  /** Pass `records` if they have been read from the tree already. @throws ZnodeError if a znode is malformed */
  constructor(tree: ZnodeTree, records = recordsIn(tree)) {
    this.tree = tree
    for (const record of records) this.replay(record)
    this.image.takeChanges()
  }

  /** The znodes that hold exactly these records. */
  static of(records: readonly MetadataRecord[], controllerEpoch: Epoch): ImageInZnodes {
    const znodes = new ImageInZnodes(new ZnodeTree(persistentPaths.map((path) => [path, ''])))
    znodes.apply(records, controllerEpoch)
    return znodes
  }

  get znodes(): Iterable<Znode> {
    return this.tree.entries()
  }

  /** Brokers that are not fenced. */
  *activeBrokers(): Iterable<NodeId> {
    for (const broker of this.image.brokers.all()) if (!broker.fenced) yield broker.id
  }

  /** The state as records, for a snapshot. */
  toRecords(): readonly MetadataRecord[] {
    if (!this.image.inTransaction) return [...this.image.toRecords()]
    const image = new ClusterImage()
    for (const record of appliedRecords(this.tree)) image.apply(record)
    return [...image.toRecords(), ...this.pending]
  }

  /** Replays the records, and returns the resulting znode changes. */
  apply(records: readonly MetadataRecord[], controllerEpoch: Epoch): readonly ZnodeChange[] {
    const hadPending = this.pending.length > 0
    // The records of a transaction take effect in the batch that ends it.
    const candidates = [...this.pending, ...records]
    for (const record of records) this.replay(record)
    const plan = new ZnodePlan(this.tree)
    const changes = this.image.takeChanges()
    this.plan(plan, changes, controllerEpoch)
    if (changes.quotasChanged || changes.securityChanged) this.planSecurity(plan, candidates)
    if (records.some((it) => it.type === 'zkMigrationState') || hadPending) planMigration(plan, this.image)
    if (hadPending || this.pending.length > 0) plan.replaceBelow(paths.transaction, this.pending.map(pendingZnode))
    const planned = plan.finish()
    return [...planned, ...updateCopies(this.tree, planned)]
  }

  /** The state before the given results of `apply`, oldest first. This object must not be used afterwards. The cost is that of the whole metadata. */
  revert(batches: readonly (readonly ZnodeChange[])[]): ImageInZnodes {
    for (const changes of [...batches].reverse()) this.tree.applyChanges(inverseOf(changes))
    return new ImageInZnodes(this.tree)
  }

  private replay(record: MetadataRecord): void {
    if (record.type === 'beginTransaction' || this.image.inTransaction) this.pending.push(record)
    this.image.apply(record)
    if (!this.image.inTransaction) this.pending = []
  }

  private plan(plan: ZnodePlan, changes: ClusterChanges, controllerEpoch: Epoch): void {
    const { image } = this
    if (changes.featuresChanged) planFeatures(plan, image)
    for (const id of changes.brokers.keys()) planBroker(plan, image, id)
    if (changes.controllersChanged) planControllers(plan, image)
    this.planTopics(plan, changes, controllerEpoch)
    for (const resource of changes.configs) planConfig(plan, image.configs, resource)
    if (changes.producerIdsChanged) planProducerIds(plan, image)
  }

  private planSecurity(plan: ZnodePlan, records: readonly MetadataRecord[]): void {
    const types = new Set(records.map((it) => it.type))
    const aclIds = new Set<Uuid>()
    for (const { type, message } of records)
      if (type === 'accessControlEntry' || type === 'removeAccessControlEntry') aclIds.add(message.id)
    if (aclIds.size > 0) planAcls(plan, this.tree, this.image, aclIds)
    if (types.has('clientQuota') || types.has('userScramCredential') || types.has('removeUserScramCredential')) planUsers(plan, this.image)
    if (types.has('delegationToken') || types.has('removeDelegationToken')) planTokens(plan, this.image)
  }

  private planTopics(plan: ZnodePlan, changes: ClusterChanges, controllerEpoch: Epoch): void {
    for (const { name } of changes.topicsDeleted.values()) {
      plan.removeAll(topicPath(name))
      plan.removeAll(extrasPath(name))
    }
    const touched = new Set(changes.topicsCreated.values())
    for (const { topic, after } of changedPartitions(changes)) {
      touched.add(topic)
      for (const [path, text] of partitionZnodes(topic.name, after, controllerEpoch)) plan.put(path, text)
    }
    for (const topic of touched) {
      plan.put(topicPath(topic.name), topicText(topic))
      plan.put(extrasPath(topic.name), '')
    }
  }
}

/** The records that rebuild the image stored in the znodes. @throws ZnodeError */
export function* recordsIn(tree: ZnodeTree): Iterable<MetadataRecord> {
  yield* appliedRecords(tree)
  for (const part of tree.namesBelow(paths.transaction)) {
    yield pendingRecord(`${paths.transaction}/${part}`, tree)
  }
}

function* appliedRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  yield* clusterRecords(tree)
  yield* topicRecords(tree)
  yield* configRecords(tree)
  yield* userRecords(tree)
  yield* securityRecords(tree)
}

function pendingRecord(path: string, tree: ZnodeTree): MetadataRecord {
  try {
    return decodeRecord(Buffer.from(tree.get(path) ?? '', 'base64'))
  } catch (error) {
    throw new ZnodeError(path, messageOf(error))
  }
}

function pendingZnode(record: MetadataRecord, at: number): Znode {
  return [`${paths.transaction}/${String(at).padStart(10, '0')}`, encodeRecord(record).toString('base64')]
}
