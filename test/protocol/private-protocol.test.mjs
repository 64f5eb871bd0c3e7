// The numbers of the private protocol differ from each other and from Kafka's, and never change.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { fieldSchemas, productSources } from '../../scripts/lib/private-protocol.mjs'
import { root } from '../rig/peers.mjs'
import { allSchemas, load } from './schemas.mjs'

// Only append to these two lists. Older nodes and stored records have the numbers, so an entry stays even if the product drops it.
const pinnedKeys = {
  AlterMirror: 20_000,
  UpdateMirrorTopics: 20_001,
  DescribeMirrors: 20_002,
  InspectMirrorSource: 20_003,
  AppendRestored: 20_010,
  CheckRemoteStorage: 20_015,
  UpdateRemoteDeletion: 20_019,
  RecoverMetadata: 20_030,
  RestoreSettings: 20_031,
  UpdateBucketOwnership: 20_050,
  ResolveRemoteHistory: 20_051,
  MoveTransactions: 20_063,
  SyncRedirect: 20_064,
  CallSchemaRegistry: 20_070,
  SyncSchemas: 20_071,
  ReserveSchemaId: 20_072,
  DescribeTls: 20_164,
  DescribeSharePartitions: 20_088,
  ListShareGroupTopics: 20_089,
  DescribeRetention: 20_204,
  ListConnections: 20_190,
  DescribeRelease: 20_191,
  DescribeAuditTrail: 20_192,
  ExportScramUsers: 20_200,
  ImportScramUsers: 20_201,
  RecordBackup: 20_202,
  AcquireSharePermits: 20_203,
  AlterConsoleLogin: 20_205,
}
const pinnedTags = {
  CommittedOffset: 20_292,
  LastProducerEpoch: 20_292,
  UnreachableBrokers: 20_293,
  Isolated: 20_295,
  ExcludedBrokers: 20_372,
  StoredTopics: 20_400,
  FirstBatch: 20_401,
  LastBatch: 20_402,
  DeletedReplicas: 20_420,
  ReserveReplica: 20_421,
  ReservedReplica: 20_422,
  PurgeReplicas: 20_423,
  PurgeTopic: 20_424,
  RestoreTopic: 20_425,
  StorageRequest: 20_430,
  StorageReport: 20_431,
  RepairStatus: 20_432,
  FullDirectory: 20_440,
  ForwardingBroker: 23_801,
  LastIsr: 23_802,
  LossyEpoch: 23_803,
  FlushClaim: 23_804,
  Restarts: 23_810,
  TransferReadiness: 23_830,
  RevokeEligibility: 23_910,
  BrowserAddress: 23_721,
  TokenClaims: 23_722,
  LastBackups: 23_800,
  HealthRequest: 20_450,
  HealthReport: 20_451,
  LogEndsRequest: 20_460,
  LogEnds: 20_461,
  MirroredOffsets: 20_484,
  RemoteStatus: 20_490,
  TieredTopics: 20_499,
  BusyPartitions: 20_520,
  OnlyLoadedMembers: 20_530,
  TimelinePosition: 21_000,
  BlockedBroker: 21_001,
  TimelineConflict: 21_002,
  StoredLogs: 21_100,
  BatchBefore: 21_101,
  BatchChecksum: 21_102,
  Findings: 21_110,
  PausedCleanup: 21_111,
  UncleanEpoch: 21_200,
  ListSetAside: 21_201,
  SetAsideLogs: 21_202,
  ReadSetAside: 21_203,
  DiscardSetAside: 21_204,
  SetAsideResult: 21_205,
  IntendedUse: 21_400,
  OpenRestore: 21_401,
  CheckRestore: 21_402,
  RestoreState: 21_403,
  StageOffsets: 21_404,
  StagedOffsets: 21_405,
  MinIsr: 21_502,
  DefaultReplication: 21_504,
  DerivedReplication: 21_505,
  StoredPosition: 21_503,
  ClientFindings: 21_600,
  ShareStateVersion: 21_601,
  ElectionHorizon: 21_602,
  CompactionState: 21_650,
  BrokerFetch: 21_700,
  ReplacedVoters: 21_701,
  KafkajsProducers: 21_800,
  ExtendedTimeout: 22_001,
  Degradations: 22_100,
  LatencyReport: 22_101,
  LatencyRequest: 22_102,
  LoopDelays: 22_103,
  CpuProbeRequest: 22_104,
  SessionExtension: 22_300,
  AnnouncedBatch: 22_301,
  HungDirectory: 22_400,
  ClusterName: 22_410,
  ChangesRequest: 22_411,
  ChangeReport: 22_412,
  UnstartedRecords: 22_550,
  QueueFeatures: 22_551,
  QueueQuery: 22_558,
  QueueStatus: 22_559,
  JobErrors: 22_560,
  AttemptErrors: 22_670,
  OutcomeCounts: 22_671,
  RecentOutcomes: 22_672,
  WorkerClaims: 22_554,
  ClaimResults: 22_555,
  ReadEpoch: 22_552,
  TruncatedTopics: 23_200,
  MoveState: 23_300,
  CopiesProgress: 22_561,
  FinishedRanges: 22_562,
  DeadLetterTopic: 22_563,
  ValidStartOffset: 22_564,
  FinishedFrom: 22_655,
  ShareLogEpochs: 22_553,
  ShareStalls: 22_565,
  DisconnectedMembers: 22_566,
  CountFrom: 22_567,
  RecordCount: 22_568,
  QueueTimers: 22_570,
  BrokerTime: 22_571,
  TimerTopic: 22_572,
  HoldsTimers: 22_573,
  SlowReads: 22_580,
  WaitQuery: 22_600,
  LeaderWaits: 22_601,
  NotBefore: 22_602,
  DueTimes: 22_603,
  SurplusOffsets: 22_604,
  ShareRateBudget: 22_620,
  QueueRateLimit: 22_621,
  UnusedPermits: 22_622,
  CountExcept: 22_625,
  KeepsHandledLetters: 22_626,
  OwnerQueue: 22_630,
  FindJobs: 22_641,
  JobRanges: 22_642,
  InterruptedJobs: 22_635,
  SuspectRequest: 22_636,
  SuspectStatus: 22_637,
  TransactionNumber: 23_175,
  LowestTransactionNumber: 23_177,
  Resent: 23_176,
  IdlePolls: 22_680,
  Backlog: 22_710,
  GroupProgress: 22_711,
  LastingCause: 23_900,
  CopiedAcls: 23_901,
  ArrivalTime: 23_930,
}

const src = join(root, 'src')
const { apis, isKafkaApi } = await load('protocol/apis.js')
const { privateApis, privateFields, privateNumberMin } = await load('protocol/private-protocol.js')
const { privateTags } = await load('protocol/private-tags.js')
const ownApis = Object.values(apis).filter((it) => !isKafkaApi(it.key))

/** The groups of names that share a number. @param {Record<string, number>} numbers */
function collisions(numbers) {
  const groups = [...new Set(Object.values(numbers))].map((number) => Object.keys(numbers).filter((name) => numbers[name] === number))
  return groups.filter((names) => names.length > 1)
}

/** @param {Record<string, any>} fields @returns {number[]} */
function tagsIn(fields) {
  return Object.values(fields).flatMap(({ shape, options }) => [options.tag ?? 0, ...tagsIn(shape.fields ?? {})])
}

test('every private API and field has its pinned number', () => {
  for (const { name, key, response } of ownApis) assert.deepEqual([key, response.apiKey], [pinnedKeys[name], pinnedKeys[name]], name)
  for (const [name, tag] of Object.entries(privateTags)) assert.equal(tag, pinnedTags[name], name)
})

test('no number is used twice, except one released tag in a response and in a record', () => {
  assert.deepEqual(collisions(pinnedKeys), [])
  assert.deepEqual(collisions(pinnedTags), [['CommittedOffset', 'LastProducerEpoch']])
})

test("private numbers lie above Kafka's, and API keys fit an int16", async () => {
  for (const [name, key] of Object.entries(pinnedKeys)) assert.ok(key >= privateNumberMin && key < 2 ** 15, name)
  for (const [name, tag] of Object.entries(pinnedTags)) assert.ok(tag >= privateNumberMin, name)
  for (const { schema } of await allSchemas()) assert.ok(Math.max(0, ...tagsIn(schema.fields)) < privateNumberMin, schema.name)
})

test('the catalogue describes exactly the private APIs', () => {
  assert.deepEqual(new Set(Object.keys(privateApis)), new Set(ownApis.map((it) => it.name)))
})

test('each field has one definition, and is listed in messages that exist', async () => {
  const text = productSources(src)
    .map(([, it]) => it)
    .join('\n')
  const defined = [...text.matchAll(/new (?:PrivateField\(|TaggedField\(bundledTags,)\s*'(\w+)'|(?:private|bundled)Tags\.(\w+)/g)].map(
    (it) => it[1] ?? it[2],
  )
  assert.deepEqual(defined.sort(), Object.keys(privateFields).sort())

  const messages = new Set([...text.matchAll(/\bmessage\(\s*'(\w+)'/g)].map((it) => it[1]))
  const schemas = await fieldSchemas(src, load)
  for (const [name, field] of Object.entries(privateFields)) {
    assert.notEqual(schemas.has(name), field.raw !== undefined, `${name} needs either an exported schema or a raw encoding`)
    for (const message of field.messages) assert.ok(messages.has(message) || message in privateFields, `${name} in ${message}`)
  }
})

test('no module writes a tagged field with a number from outside the catalogue', () => {
  const writers = productSources(src).filter(([, text]) => /\{ tag: [\w.]+, bytes\b/.test(text))
  assert.ok(writers.length > 0)
  assert.deepEqual(
    writers.filter(([, text]) => !/\b(?:private|bundled)Tags\b/.test(text)).map(([path]) => path),
    [],
  )
})
