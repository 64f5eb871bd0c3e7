// Odradek's own APIs for mirroring. See docs/internals/mirroring.md.
import { array, bool, bytes, int16, int32, int64, message, string, struct, type StructOf, structs, uuid } from '../schema.ts'
import { redirectFields } from './redirects.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const
const outcome = { errorCode: int16('0+'), errorMessage: string('0+', { nullable: '0+', default: null }) }
const topicOutcomes = { throttleTimeMs: int32('0+'), ...outcome, topics: structs('0+', { name: string('0+'), ...outcome }) }

const sourceAddressFields = {
  bootstrapServers: array('0+', 'string'),
  /** Names a file of client properties on the brokers. Empty for a plaintext source. */
  credentials: string('0+'),
}
export type SourceAddress = StructOf<typeof sourceAddressFields>

/** The operator's choices for a promotion. A link keeps them while the promotion runs, and after it has succeeded. */
export const promotionFields = {
  /** The source sends its clients to this cluster. */
  redirects: bool('0+', { tag: 10, default: false }),
  /** A `lossDigest`. */
  acceptedLosses: string('0+', { tag: 11, default: '' }),
  /** 0 for the default. */
  pauseMsMax: int32('0+', { tag: 12, default: 0 }),
}

/** `subject` is a topic, a partition, a group or a transactional id. It is empty for the whole link. */
export const findingFields = { severity: string('0+'), kind: string('0+'), subject: string('0+'), detail: string('0+') }

export const linkFields = {
  name: string('0+'),
  ...sourceAddressFields,
  sourceClusterId: string('0+'),
  /** Regular expressions that match whole names. */
  topics: array('0+', 'string'),
  excludedTopics: array('0+', 'string'),
  groups: array('0+', 'string'),
  syncsAcls: bool('0+'),
  /** The mirror applies retention itself, and ignores the source's log start offset. Links of releases without this field did so. */
  keepsDeletedRecords: bool('0+', { tag: 20, default: true }),
  /** For each broker; 0 means no limit. */
  bytesPerSecond: int64('0+'),
  /** A `LinkState`. */
  state: string('0+'),
  ...promotionFields,
  /** After a failover: the link has yet to fence its source. */
  fencesSource: bool('0+', { tag: 50, default: false }),
}

/** Offsets that the source deleted before they were copied. `to` is exclusive. */
const gapFields = { partition: int32('0+'), from: int64('0+'), to: int64('0+') }

export const topicMirrorFields = {
  /** Empty if a topic that was never a mirror is `fenced`. */
  link: string('0+'),
  /** A `MirrorState`. */
  state: string('0+'),
  version: int32('0+'),
  sourceClusterId: string('0+'),
  /** The zero id if the source has no topic ids. */
  sourceTopicId: uuid('0+'),
  /** The first leader epoch after the latest switch to this cluster; -1 if there was none. */
  promotionEpoch: int32('0+'),
  /** Orders the switches to this cluster across topics; 0 if there was none. */
  switchNumber: int64('0+', { tag: 40, default: 0 }),
  /** The latest switch was a promotion, not a failover. */
  wasPromoted: bool('0+', { tag: 41, default: false }),
  /** In `failed`, a `MirrorProblem` and its explanation. In `mirroring`, `detail` says why a promotion was cancelled. */
  problem: string('0+'),
  detail: string('0+'),
  /** In `promoting`: the operator has stopped the source's producers, so the source need not be fenced. */
  isSourceStopped: bool('0+'),
  /** In `fenced`: identifies the promotion or failback. */
  fencedBy: string('0+'),
  /** In `truncating`: the new log end offsets, by partition. */
  truncateTo: array('0+', 'int64'),
  /** A time at which each partition was empty or had all of the source's records; -1 if unknown. Only compacted mirrors renew it. */
  intactAt: int64('0+', { tag: 20, default: -1 }),
  /** The end of the latest truncation, and the partitions that it emptied. They were intact then, even if the others were not. */
  emptiedAt: int64('0+', { tag: 21, default: -1 }),
  emptiedPartitions: array('0+', 'int32', { tag: 22 }),
  /** Every partition has fetched since the mirror's creation or truncation, so all further skipped offsets are gaps. */
  hasStarted: bool('0+', { tag: 23, default: false }),
  /** The latest gaps. */
  gaps: structs('0+', gapFields),
}

const followedTopicFields = {
  topicId: uuid('0+'),
  /** The source's. The local leader epochs rise to it, so that the next switch exceeds it even if nothing was mirrored. */
  promotionEpoch: int32('0+', { default: -1 }),
  truncateTo: array('0+', 'int64'),
}

const restoredTopicFields = {
  name: string('0+'),
  sourceClusterId: string('0+'),
  sourceTopicId: uuid('0+'),
  partitionCount: int32('0+'),
  /** -1 for the default of mirror topics. */
  replicationFactor: int16('0+'),
  configs: structs('0+', { name: string('0+'), value: string('0+') }),
  /** The highest in the bucket. */
  leaderEpoch: int32('0+'),
}
export type RestoredTopic = StructOf<typeof restoredTopicFields>

/** An operator's change. Repeating it has no further effect. */
export const alterMirrorRequest = message('AlterMirrorRequest', 20_000, firstVersion, {
  /** A `MirrorOperation`. */
  operation: string('0+'),
  /** Empty for `fence` and `unfence`. */
  link: string('0+'),
  /** For `create` and `update`. */
  settings: struct('0+', linkFields, { nullable: '0+', default: null }),
  /** For `restore`. Null only moves the producer ids. */
  restored: struct('0+', restoredTopicFields, { nullable: '0+', default: null }),
  /** For `create` and `update`, from InspectMirrorSource; and for `restore`. */
  sourceNextProducerId: int64('0+', { default: 0 }),
  isSourceStopped: bool('0+', { default: false }),
  /** For `fence` and `unfence`. If it is empty, `unfence` lifts any fence. For `end-redirect`, the prefix of the link's fences. */
  fencedBy: string('0+', { default: '' }),
  /** Empty means the link and all its topics. */
  topics: structs('0+', {
    name: string('0+'),
    /** For `truncate`: the version for which the offsets were computed, and the topic to follow. */
    version: int32('0+', { default: -1 }),
    source: struct('0+', followedTopicFields, { nullable: '0+', default: null }),
  }),
  ...promotionFields,
  /** For `redirect` and `end-redirect`; and for a `fence` that is valid only during this hold. */
  redirect: struct('0+', redirectFields, { tag: 50, nullable: '0+', default: null }),
})
export const alterMirrorResponse = message('AlterMirrorResponse', 20_000, firstVersion, topicOutcomes)

/** A broker's report to the controller. */
export const updateMirrorTopicsRequest = message('UpdateMirrorTopicsRequest', 20_001, firstVersion, {
  link: string('0+'),
  topics: structs('0+', {
    name: string('0+'),
    sourceTopicId: uuid('0+'),
    /** -1 to create the topic. */
    version: int32('0+'),
    /** A `MirrorUpdate`. */
    update: string('0+'),
    /** For `sync`, which creates or updates the mirror topic. */
    partitionCount: int32('0+', { default: 0 }),
    configs: structs('0+', { name: string('0+'), value: string('0+') }),
    /** For `sync`; and for `truncated`, where it applies if every log is empty. */
    intactAt: int64('0+', { tag: 20, default: -1 }),
    /** For `sync`. False changes nothing. */
    hasStarted: bool('0+', { tag: 21, default: false }),
    /** For `raise-epochs`: the source's epochs. For `fail` and `gaps` from a leader: its own epochs. */
    epochs: structs('0+', { partition: int32('0+'), leaderEpoch: int32('0+') }),
    /** For `gaps`. */
    gaps: structs('0+', gapFields),
    /** For `fail` and `cancelled`. */
    problem: string('0+', { default: '' }),
    detail: string('0+', { default: '' }),
  }),
  /** For `promoted`: nothing changes unless every topic of the promotion switches. */
  isAtomic: bool('0+', { tag: 10, default: false }),
})
export const updateMirrorTopicsResponse = message('UpdateMirrorTopicsResponse', 20_001, firstVersion, topicOutcomes)

const replicaFields = {
  partition: int32('0+'),
  isLeader: bool('0+'),
  leaderEpoch: int32('0+'),
  logStartOffset: int64('0+'),
  logEndOffset: int64('0+'),
  highWatermark: int64('0+'),
  lastStableOffset: int64('0+'),
  /** In `truncating`: the truncation is durable. In `stopped`: this leader accepts writes. */
  isReady: bool('0+'),
  /** The transactions that this broker aborted when it sealed the log. */
  aborted: structs('0+', { producerId: int64('0+'), firstOffset: int64('0+') }),
  /** Only with `includeEpochs`. */
  epochs: structs('0+', { epoch: int32('0+'), startOffset: int64('0+') }),
  /** The source's offsets when this leader last reached it; -1 if it has not. */
  sourceLogStartOffset: int64('0+'),
  sourceHighWatermark: int64('0+'),
  /** The age of the oldest record that may be missing; -1 if unknown. It grows while the source is unreachable. */
  lagMs: int64('0+'),
  /** Like the topic's `intactAt`, for the committed records of this leader. */
  intactAt: int64('0+', { tag: 20, default: -1 }),
  /** The end of the latest gap that this leader has skipped, or 0. The broker's metadata may still lack that gap. */
  skippedTo: int64('0+', { tag: 21, default: 0 }),
  /** A `MirrorProblem` that is being retried, or empty. */
  problem: string('0+'),
  detail: string('0+'),
}
export type MirrorReplicaStatus = StructOf<typeof replicaFields>

/** `topic` and `group` are empty for a problem of the whole link. */
const problemFields = { topic: string('0+'), problem: string('0+'), detail: string('0+'), group: string('0+', { tag: 20, default: '' }) }

const coordinatorFields = {
  /** The time since the source last responded, and since group offsets were last copied; -1 if that has not happened. */
  contactAgeMs: int64('0+'),
  offsetsAgeMs: int64('0+'),
  problems: structs('0+', problemFields),
}
export type LinkCoordinatorStatus = StructOf<typeof coordinatorFields>

/** One broker's view: its metadata, its replicas, and the links that it coordinates. */
export const describeMirrorsRequest = message('DescribeMirrorsRequest', 20_002, firstVersion, {
  /** Null means every topic that has a mirror state. */
  topics: array('0+', 'string', { nullable: '0+', default: null }),
  includeReplicas: bool('0+', { default: false }),
  includeEpochs: bool('0+', { default: false }),
})
export const describeMirrorsResponse = message('DescribeMirrorsResponse', 20_002, firstVersion, {
  throttleTimeMs: int32('0+'),
  ...outcome,
  nextProducerId: int64('0+'),
  links: structs('0+', { ...linkFields, coordinator: struct('0+', coordinatorFields, { nullable: '0+', default: null }) }),
  topics: structs('0+', {
    name: string('0+'),
    topicId: uuid('0+'),
    partitionCount: int32('0+'),
    ...topicMirrorFields,
    replicas: structs('0+', replicaFields),
  }),
  /** Of this cluster's clients. */
  redirect: struct('0+', redirectFields, { tag: 50, nullable: '0+', default: null }),
})

/** Empty `topics` means the whole link. */
const plannedPromotionFields = { link: string('0+'), topics: array('0+', 'string'), isSourceStopped: bool('0+'), ...promotionFields }
export type PlannedPromotion = StructOf<typeof plannedPromotionFields>

/** Asks a broker, which has the credentials, to connect to a source. */
export const inspectMirrorSourceRequest = message('InspectMirrorSourceRequest', 20_003, firstVersion, {
  ...sourceAddressFields,
  /** Local topics whose logs are to be compared with the source's. */
  compare: array('0+', 'string'),
  /** Asks the link's coordinator to check this promotion. */
  promotion: struct('0+', plannedPromotionFields, { tag: 10, nullable: '0+', default: null }),
})
export const inspectMirrorSourceResponse = message('InspectMirrorSourceResponse', 20_003, firstVersion, {
  throttleTimeMs: int32('0+'),
  ...outcome,
  /** With an error, a `MirrorProblem`. */
  problem: string('0+'),
  clusterId: string('0+'),
  /** False for Apache Kafka, whose topics cannot be fenced. */
  supportsMirroring: bool('0+'),
  /** 0 if unknown. */
  nextProducerId: int64('0+'),
  topics: structs('0+', {
    name: string('0+'),
    topicId: uuid('0+'),
    partitionCount: int32('0+'),
    mirror: struct('0+', topicMirrorFields, { nullable: '0+', default: null }),
    /** For the topics in `compare`, by local partition. */
    comparison: structs('0+', {
      /** The first offset at which the local log differs, or its end. */
      divergesAt: int64('0+'),
      /** The transactions that the source's seal aborted. */
      aborted: structs('0+', { producerId: int64('0+'), firstOffset: int64('0+') }),
    }),
  }),
  /** True if the request has `promotion`, and `findings` is its result. */
  isChecked: bool('0+', { tag: 10, default: false }),
  findings: structs('0+', findingFields, { tag: 11 }),
  /** Empty unless the source redirects its clients to this cluster. */
  redirectPhase: string('0+', { tag: 50, default: '' }),
})

/** Appends batches from a bucket, unchanged, to a topic that is being restored. */
export const appendRestoredRequest = message('AppendRestoredRequest', 20_010, firstVersion, {
  topicId: uuid('0+'),
  partition: int32('0+'),
  timeoutMs: int32('0+'),
  logStartOffset: int64('0+'),
  /** Nothing is appended unless the log ends here, so a request can be repeated. */
  logEndOffset: int64('0+'),
  /** The bucket has lost the offsets before `batches`. */
  followsHole: bool('0+'),
  batches: bytes('0+'),
})
export const appendRestoredResponse = message('AppendRestoredResponse', 20_010, firstVersion, {
  throttleTimeMs: int32('0+'),
  ...outcome,
  /** The log is committed up to this offset. */
  logEndOffset: int64('0+', { default: -1 }),
  /** The leader epoch of the last batch; -1 for an empty log. */
  lastEpoch: int32('0+', { default: -1 }),
})
