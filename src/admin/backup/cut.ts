// Finds end offsets and group offsets at which a running cluster is consistent (decision 0175).
import { backoffMs } from '../../base/backoff.ts'
import type { Epoch, Offset, Timestamp, TopicPartition, Uuid } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, isRetriableError } from '../../network/client/admin-error.ts'
import { earliestTimestamp, latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { withinLog } from '../../network/client/share-progress.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isInternalTopic, OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { abbreviated } from '../abbreviated.ts'
import { nameOf } from '../topics.ts'
import { describeProducers } from '../transactions/producers.ts'
import { agreedLeaders, barrier, type CutScope, type Leaders, topicNamesOfAllBrokers } from './cut-barrier.ts'
import { PartitionError, voidCut } from './cut-errors.ts'
import { scanLogs, scannedId } from './cut-scan.ts'
import { type CutOffset, readGroupOffsets, replayOffsets } from './group-offsets.ts'
import type { Omission } from './omissions.ts'
import { chooseTransactions, type Rounds } from './transactions.ts'

export interface CutTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
}

export interface PartitionCut extends TopicPartition {
  readonly logStartOffset: Offset
  readonly endOffset: Offset
  readonly leaderEpoch: Epoch
  /** The commit markers that a restore turns into aborts, in ascending order. */
  readonly abortedMarkers: readonly Offset[]
}

export interface Cut {
  /** Everything in the cut was written before this time. */
  readonly cutAt: Timestamp
  /** Ordered by topic and partition, without the unreadable partitions and the deleted topics. */
  readonly partitions: readonly PartitionCut[]
  readonly groupOffsets: readonly CutOffset[]
  /** The share groups whose offsets are incomplete. */
  readonly unreadGroups: ReadonlySet<string>
  readonly omissions: readonly Omission[]
}

export interface VoidCut {
  readonly retryReason: string
  /** A cut without these partitions may succeed. */
  readonly spoiledBy?: readonly TopicPartition[]
}

export interface CutOptions {
  /** The cut neither reads nor awaits these partitions. The caller limits their group offsets to its copies. */
  readonly unreadable?: readonly TopicPartition[]
  readonly deleted?: CutScope['deleted']
}

interface Attempt {
  readonly cut: Cut
  /** Another attempt may have fewer omissions. */
  readonly isDoubtful: boolean
}

/** The cuts to take in search of a moment without doubtful transactions. */
const doubtfulAttemptsMax = 12
const retryBackoff = { firstMs: 20, maxMs: 500 }
/** A long or hanging transaction extends the scan of a partition by at most this many offsets. */
const lookBackOffsetsMax = 10_000

/**
 * Retries through failovers until the client's timeout, and then returns the reason. It returns a reason at once if the cluster's topics
 * differ from `topics`; `selects` says whether a new topic counts.
 */
export async function takeCut(
  client: AdminClient,
  topics: readonly CutTopic[],
  selects: (topic: string) => boolean = () => false,
  { unreadable = [], deleted = null }: CutOptions = {},
): Promise<Cut | VoidCut> {
  const { clock } = client.ports
  const deadline = clock.mono() + client.options.timeoutMs
  const topicIds = new Map(topics.map((it) => [it.name, it.topicId]))
  const unreadableNames = new Set(unreadable.map(nameOf))
  const isRelevant = (name: string): boolean =>
    isInternalTopic(name) ? name === OFFSETS_TOPIC || name === TRANSACTIONS_TOPIC : topicIds.has(name) || selects(name)
  const scope: CutScope = { topicIds, isRelevant, isReadable: (at) => !unreadableNames.has(nameOf(at)), deleted }
  for (let count = 0, doubtfulCount = 0; ; count += 1) {
    try {
      const leaders = await agreedLeaders(client, scope)
      const changed = changedTopic(
        topics.filter((it) => deleted?.has(it.name) !== true),
        leaders,
      )
      if (changed !== undefined) return { retryReason: `Topic ${changed} was created, deleted or extended during the backup.` }
      const { cut, isDoubtful } = await attemptCut(client, scope, leaders, unreadable)
      await agreedLeaders(client, scope, leaders)
      if (!isDoubtful || ++doubtfulCount >= doubtfulAttemptsMax || clock.mono() >= deadline) return cut
    } catch (error) {
      if (!isRetriableError(error)) throw error
      if (clock.mono() >= deadline || error.code === 'CORRUPT_MESSAGE')
        return { retryReason: error.message, ...(error instanceof PartitionError && { spoiledBy: error.partitions }) }
    }
    await client.sleep(backoffMs(retryBackoff, count))
  }
}

/** Like `takeCut`, but names the new topics in an omission, so that steady topic creation cannot prevent a cut. */
export async function takeCutWithoutNewTopics(
  client: AdminClient,
  topics: readonly CutTopic[],
  selects: (topic: string) => boolean,
  options: CutOptions,
): ReturnType<typeof takeCut> {
  const cut = await takeCut(client, topics, () => false, options)
  if ('retryReason' in cut) return cut
  const names = new Set(topics.map((it) => it.name))
  const isNew = (name: string): boolean => !names.has(name) && !isInternalTopic(name) && selects(name)
  const added = (await topicNamesOfAllBrokers(client)).filter(isNew)
  if (added.length === 0) return cut
  // The workers' progress may have passed jobs that now wait there.
  const timers = [...names].map(timerTopicOf).find((it) => added.includes(it))
  if (timers !== undefined) return { retryReason: `timer topic ${timers} was created` }
  const omission: Omission = {
    kind: 'topics-created',
    text: `These topics are missing, with their part of any transaction, because they were created during the cut: ${abbreviated(added)}.`,
  }
  return { ...cut, omissions: [...cut.omissions, omission] }
}

function changedTopic(topics: readonly CutTopic[], leaders: Leaders): string | undefined {
  const current = new Map(leaders.topics.filter((it) => !isInternalTopic(it.name)).map((it) => [it.name, it]))
  for (const { name, topicId, partitionCount } of topics) {
    if (current.get(name)?.topicId !== topicId || current.get(name)?.partitionCount !== partitionCount) return name
    current.delete(name)
  }
  return [...current.keys()][0]
}

async function attemptCut(client: AdminClient, scope: CutScope, leaders: Leaders, unreadable: readonly TopicPartition[]): Promise<Attempt> {
  const { topicIds, isReadable, deleted } = scope
  const remains = (at: TopicPartition): boolean => deleted?.has(at.topic) !== true
  const partitionsOf = (isWanted: (name: string) => boolean) =>
    leaders.topics.filter((it) => isWanted(it.name)).flatMap(({ name, partitions }) => partitions.map((it) => ({ topic: name, ...it })))
  const access = await internalAccess(client)
  const mirrorTopics = await mirrorTopicsOf(client)
  const data = partitionsOf((name) => topicIds.has(name))
  const offsetLogs = partitionsOf((name) => name === OFFSETS_TOPIC && access.readsOffsets)
  const all = [...data, ...offsetLogs]
  const isScanned = (at: TopicPartition): boolean => (topicIds.has(at.topic) || at.topic === OFFSETS_TOPIC) && isReadable(at)
  const read = (partitions: readonly TopicPartition[], readCommitted = false) =>
    readRound(client, partitions, latestTimestamp, readCommitted, deleted)

  const logStart = await readRound(client, data, earliestTimestamp, false, deleted)
  const offsetsStable = await read(offsetLogs, true)
  const offsetsReported = await read(offsetLogs)
  // Before the end offsets, so that the cut has the dead letter of every job that counts as finished.
  const reported = await readGroupOffsets(client, leaders, new Set(topicIds.keys()), unreadable)
  const e0 = await read(all)
  const stable = await read(all, true)
  const producers = await describeProducers(
    client,
    all.filter((it) => remains(it) && stable(it) < e0(it)),
  )
  const idsBefore = await barrier(client, leaders, isScanned)
  const e1 = await read(all)
  const e2 = await read(all)
  const idsAfter = await barrier(client, leaders, isScanned)
  const e3 = await read(all.filter((it) => it.topic !== SCHEMAS_TOPIC))
  // A schema is registered before the first record that names it.
  const schemasEnd = await read(all.filter((it) => it.topic === SCHEMAS_TOPIC))
  const cutAt = Math.ceil(client.ports.clock.wall())
  const endOf = (at: TopicPartition): Offset => (at.topic === SCHEMAS_TOPIC ? schemasEnd : e3)(at)

  const roundsOf = (at: TopicPartition): Rounds => {
    const { topic, partition } = at
    const isOffsetLog = topic === OFFSETS_TOPIC
    const needed = isOffsetLog ? offsetsReported(at) : e0(at)
    const stableOffset = Math.min(needed, isOffsetLog ? offsetsStable(at) : stable(at))
    const order = [isOffsetLog ? needed : logStart(at), e0(at), e1(at), e2(at), endOf(at)]
    if (order.some((it, index) => it < (order[index - 1] ?? 0))) throw voidCut(`The high watermark of ${nameOf(at)} fell during the cut.`)
    const isQuiet = needed === endOf(at)
    const scanFrom = isQuiet ? needed : Math.max(stableOffset, needed - lookBackOffsetsMax, isOffsetLog ? 0 : logStart(at))
    return { topic, partition, stableOffset, scanFrom, e0: e0(at), e1: e1(at), e2: e2(at), e3: endOf(at) }
  }
  const logs = await scanLogs(client, all.filter(remains).map(roundsOf), { topicIds, mirrorTopics })
  const scans = logs.map((it) => it.scan)
  const byName = new Map(scans.map((it) => [nameOf(it.rounds), it]))
  for (const it of producers)
    if (it.startOffset !== null) byName.get(nameOf(it))?.producerIds.add(scannedId(it.producerId, mirrorTopics.has(it.topic)))
  const choice = chooseTransactions(scans, idsBefore, idsAfter)

  const active = scans.filter((it) => it.producerIds.size > 0)
  const transactionalIds = new Map([...idsBefore, ...idsAfter].map(([id, producerId]) => [producerId, id]))
  const unknown = [...choice.unlistedProducerIds].filter((it) => it >= 0)
  // The coordinator had not yet reported these commits, and the scan may have missed some of them.
  const partial = scans
    .flatMap((it) => (it.rounds.topic === OFFSETS_TOPIC ? it.committed : []))
    .filter((it) => it.isPartial && it.markerOffset >= offsetsReported(it.rounds) && !choice.dropped.has(it))
  const doubtful = [...choice.doubtfulProducerIds, ...partial.map((it) => it.producerId)].flatMap((it) => transactionalIds.get(it) ?? [])
  const omissions = [
    ...reported.omissions,
    ...accessOmissions(access, active.length > 0),
    ...transactionOmissions(
      doubtful,
      unknown,
      active.map((it) => it.rounds.topic).filter((it) => mirrorTopics.has(it)),
    ),
  ]

  const partitions = data.filter(remains).map((at): PartitionCut => {
    const { topic, partition, leaderEpoch } = at
    const abortedMarkers = (byName.get(nameOf(at))?.committed ?? []).filter((it) => choice.dropped.has(it)).map((it) => it.markerOffset)
    return { topic, partition, logStartOffset: logStart(at), endOffset: endOf(at), leaderEpoch, abortedMarkers }
  })
  // A client can commit any number. Beyond the end, the group would skip the records that are written after a restore.
  const groupOffsets = replayOffsets(reported.offsets, logs, choice).flatMap((it) =>
    byName.has(nameOf(it)) ? [withinLog(it, endOf(it))] : isReadable(it) ? [] : [it],
  )
  const cut = { cutAt, partitions, groupOffsets, unreadGroups: reported.unreadGroups, omissions }
  return { cut, isDoubtful: doubtful.length > 0 || unknown.length > 0 }
}

async function readRound(
  client: AdminClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  readCommitted: boolean,
  deleted: CutScope['deleted'],
) {
  const offsets = new Map<string, Offset>()
  for (const it of await listOffsets(client, partitions, timestamp, { readCommitted })) {
    if (it.error === 'UNKNOWN_TOPIC_OR_PARTITION' && deleted !== null && !isInternalTopic(it.topic)) deleted.add(it.topic)
    else if (it.error !== null) check(ErrorCode[it.error], `list the offsets of ${nameOf(it)}`)
    if (it.offset !== null) offsets.set(nameOf(it), it.offset)
  }
  return (at: TopicPartition): Offset => {
    const offset = offsets.get(nameOf(at))
    if (offset === undefined) throw voidCut(`The leader of ${nameOf(at)} returned no offset.`)
    return offset
  }
}

interface InternalAccess {
  readonly describesOffsets: boolean
  readonly readsOffsets: boolean
  readonly describesTransactions: boolean
}

/** The bit of READ in a set of authorized operations. */
const readBit = 1 << 3

async function internalAccess(client: AdminClient): Promise<InternalAccess> {
  const names = [{ name: OFFSETS_TOPIC }, { name: TRANSACTIONS_TOPIC }]
  const { topics } = await client.toAny(apis.metadata, {
    topics: names,
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  })
  const [offsets, transactions] = names.map(({ name }) => topics.find((it) => it.name === name))
  return {
    describesOffsets: offsets?.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    readsOffsets:
      offsets?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || ((offsets?.topicAuthorizedOperations ?? 0) & readBit) !== 0,
    describesTransactions: transactions?.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  }
}

const localStates: ReadonlySet<string> = new Set(['', 'stopped', 'fenced'])

/** The topics that follow another cluster. A user who may not describe mirrors already gets an omission for the groups. */
async function mirrorTopicsOf(client: AdminClient): Promise<Set<string>> {
  if ((await client.version(apis.describeMirrors)) === undefined) return new Set()
  const response = await client.toAny(apis.describeMirrors, { topics: null, includeEpochs: false, includeReplicas: false })
  if (response.errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    check(response.errorCode, 'describe the mirrors', response.errorMessage)
  return new Set(response.topics.filter((it) => !localStates.has(it.state)).map((it) => it.name))
}

function accessOmissions({ describesOffsets, readsOffsets, describesTransactions }: InternalAccess, hasTransactions: boolean): Omission[] {
  const omissions: Omission[] = []
  if (!describesOffsets)
    omissions.push({
      kind: 'group-coordinators-unchecked',
      text: `Groups are missing if their coordinator moved, because the user lacks DESCRIBE on ${OFFSETS_TOPIC}.`,
    })
  if (hasTransactions && !readsOffsets)
    omissions.push({
      kind: 'transactions-incomplete',
      text: `Applications may repeat their last transactions after a restore, because the user lacks READ on ${OFFSETS_TOPIC}.`,
    })
  if (hasTransactions && !describesTransactions)
    omissions.push({
      kind: 'transactions-incomplete',
      text: `Transactions may be incomplete if their coordinator moved, because the user lacks DESCRIBE on ${TRANSACTIONS_TOPIC}.`,
    })
  return omissions
}

function transactionOmissions(
  doubtfulIds: readonly string[],
  unknownProducers: readonly number[],
  mirrorTopics: readonly string[],
): Omission[] {
  const omission = (names: readonly string[], text: (list: string) => string): Omission[] =>
    names.length === 0 ? [] : [{ kind: 'transactions-incomplete', text: text(abbreviated([...new Set(names)].sort())) }]
  return [
    ...omission(
      doubtfulIds,
      (list) =>
        `The last transactions of these transactional ids may be incomplete, because they never paused: ${list}. Repeat the backup while ` +
        'they are idle. On Kafka, producers with transaction version 2 avoid this.',
    ),
    ...omission(
      unknownProducers.map(String),
      (list) =>
        `The last transactions of these producer ids may be incomplete, because no coordinator lists them: ${list}. Grant DESCRIBE on all ` +
        'transactional ids, and abort hanging transactions.',
    ),
    ...omission(
      mirrorTopics,
      (list) => `The last transactions in these mirror topics may be incomplete, because another cluster writes them: ${list}.`,
    ),
  ]
}
