import { countsUncommitted, progressState } from '../../base/consumer-lag.ts'
import { chunked } from '../../base/grouped.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { type Millis, NO_EPOCH, NO_NODE, NO_OFFSET, type NodeId, type Timestamp } from '../../base/units.ts'
import type { GroupView } from '../../coordinators/groups/group-state-machine.ts'
import { isWritable, mirrorOf } from '../../metadata/mirrors.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { type Backlog, backlogField, backlogsIn, type ProgressReport } from '../../protocol/group-progress.ts'
import { RepeatingTask, type TaskPorts } from '../scheduling/repeating-task.ts'
import type { BacklogQuery, Backlogs } from './backlogs.ts'
import { type EndOffsetsDeps, requestTimeoutMs } from './end-offsets.ts'
import { isQueuePart, progressOf } from './group-topics.ts'

const roundMsMin: Millis = 5_000
/** Bounds the CPU time of a coordinator with many offsets. */
const roundMsPerPartition = 2
/** A crash loop hides the topics in which a group has no commit. Their waits last this long. */
const forgetAfterMs: Millis = 120_000
/** Each commit keeps this share of a longer earlier wait. */
const usualWaitDecay = 0.8
/** Encoding a request blocks the event loop. */
const queriesPerRequestMax = 2_000

interface Deps extends TaskPorts, Pick<EndOffsetsDeps, 'nodeId' | 'view' | 'brokers'> {
  readonly backlogs: Backlogs
  groups(): readonly GroupView[]
}

/** One committed offset of a group. A different commit replaces the object, so a late response cannot affect the new one. */
interface Position extends BacklogQuery {
  readonly groupId: string
  readonly usualWaitMs: Millis
  readonly firstSeenAt: Millis
  lastSeenAt: Millis
  /** When a readable record was first observed. On the wall clock, so that `advanceClock` applies. */
  waitingSince: Timestamp | null
  /** The wait began at an earlier coordinator, so it may be longer than this one has observed. */
  isWaitInherited: boolean
  isSubscribed: boolean
  /** The group commits in other partitions of the topic. Here it may have started at the end, where kafkajs commits nothing. */
  mayBeAtEnd: boolean
  /** The smallest backlog so far. A larger one proves that a record has arrived since the group started. */
  recordsMin: number
  hasGrown: boolean
  /** The members have stopped during this wait, so it says nothing about their commit interval. */
  wasInterrupted: boolean
}

/**
 * Times how long the next record of each partition has waited for a commit, in the groups that this broker coordinates. Rebalances, retention
 * and leader changes do not restart a wait. A new coordinator does, and reports the state as unknown until the group commits or the wait
 * is too long.
 */
export class ProgressMonitor {
  private readonly deps: Deps
  private readonly positions = new Map<string, Position>()
  private readonly task: RepeatingTask

  constructor(deps: Deps) {
    this.deps = deps
    this.task = new RepeatingTask(deps, 'Checking the progress of groups', () => this.runRound())
  }

  start(): void {
    this.task.wake(roundMsMin)
  }

  stop(): void {
    this.task.stop()
  }

  /** Asks the leaders now. By group id. */
  async report(groups: readonly GroupView[]): Promise<Map<string, ProgressReport>> {
    const byGroup = Map.groupBy(await this.observe(await this.positionsOf(groups)), (it) => it.groupId)
    const { image } = this.deps.view
    return new Map(
      groups.map(({ group: { groupId: id } }) => [id, { isQueuePart: isQueuePart(image, id), partitions: byGroup.get(id) ?? [] }]),
    )
  }

  /** Starts the waits that no report has seen. A partition costs no request while its commit moves, or after its wait has started. */
  private async runRound(): Promise<Millis> {
    const now = this.deps.clock.mono()
    const positions = await this.positionsOf(this.deps.groups())
    await this.observe(positions.filter((it) => it.firstSeenAt < now && it.waitingSince === null))
    for (const [key, it] of this.positions) if (it.lastSeenAt < now - forgetAfterMs) this.positions.delete(key)
    return Math.max(roundMsMin, positions.length * roundMsPerPartition)
  }

  private async positionsOf(groups: readonly GroupView[]): Promise<Position[]> {
    const slices = new TimeSlices(this.deps.clock)
    const positions: Position[] = []
    for (const view of groups) {
      const { group } = view
      if (isQueuePart(this.deps.view.image, group.groupId)) continue
      const now = this.deps.clock.mono()
      for (const { topic, commits, uncommitted } of progressOf(view, this.deps.view.image)) {
        const isSubscribed = !group.isEmpty && group.isSubscribedTo(topic.name)
        for (const [partition, from] of [...commits, ...uncommitted.map((it) => [it, NO_OFFSET] as const)]) {
          const key = `${topic.id} ${partition} ${group.groupId}`
          const mayBeAtEnd = from === NO_OFFSET && commits.length > 0
          let it = this.positions.get(key)
          if (it !== undefined && !isSubscribed && countsUncommitted(group)) it.wasInterrupted = true
          if (it?.from !== from) {
            const usualWaitMs = it === undefined ? 0 : Math.max(it.usualWaitMs * usualWaitDecay, it.wasInterrupted ? 0 : this.waitOf(it))
            const times = {
              usualWaitMs,
              firstSeenAt: now,
              lastSeenAt: now,
              waitingSince: null,
              isWaitInherited: it === undefined && view.isInherited,
            }
            const growth = { mayBeAtEnd, recordsMin: Infinity, hasGrown: false }
            it = { groupId: group.groupId, topic: topic.name, partition, from, isSubscribed, wasInterrupted: false, ...times, ...growth }
            this.positions.set(key, it)
          }
          positions.push(Object.assign(it, { isSubscribed, mayBeAtEnd, lastSeenAt: now }))
        }
      }
      if (slices.isOver) await slices.next()
    }
    return positions
  }

  private waitOf({ waitingSince }: Position): Millis {
    return waitingSince === null ? 0 : Math.max(0, Math.round(this.deps.clock.wall() - waitingSince))
  }

  /** Omits the positions whose backlog is unknown. Their waits continue. */
  private async observe(positions: readonly Position[]) {
    const { clock, view, nodeId, backlogs } = this.deps
    const byLeader = Map.groupBy(positions, (it) => view.image.topics.byName(it.topic)?.partitions[it.partition]?.leader ?? NO_NODE)
    const measured = await Promise.all([...byLeader].map(([id, own]) => (id === nodeId ? backlogs.measure(own) : this.askLeader(id, own))))
    const slices = new TimeSlices(clock)
    const rows = []
    for (const ofLeader of measured) {
      for (const [it, backlog] of ofLeader) {
        if (slices.isOver) await slices.next()
        const { groupId, topic, partition, from: committedOffset } = it
        // The consumers of a mirrored group run at the source.
        const nextOffset = it.isSubscribed || isWritable(mirrorOf(view.image, topic)) ? backlog.nextOffset : NO_OFFSET
        it.hasGrown ||= backlog.records > it.recordsMin
        it.recordsMin = Math.min(it.recordsMin, backlog.records)
        it.waitingSince = nextOffset < 0 || (it.mayBeAtEnd && !it.hasGrown) ? null : (it.waitingSince ?? clock.wall())
        const waitingMs = this.waitOf(it)
        it.isWaitInherited &&= it.waitingSince !== null
        const observed = progressState(waitingMs, it.usualWaitMs, it.isSubscribed)
        const state = observed === 'ok' && it.isWaitInherited ? 'unknown' : observed
        rows.push({ groupId, topic, partition, committedOffset, records: backlog.records, nextOffset, waitingMs, state })
      }
    }
    return rows
  }

  /** Kafka ignores the field. */
  private async askLeader(leader: NodeId, positions: readonly Position[]): Promise<Map<Position, Backlog>> {
    const { brokers, nodeId: replicaId } = this.deps
    const found = new Map<Position, Backlog>()
    const keyOf = ({ topic, partition, from }: BacklogQuery): string => `${topic} ${partition} ${from}`
    // The groups that have caught up with a partition share one query.
    const byQuery = Map.groupBy(positions, keyOf)
    const queries = [...byQuery.values()].flatMap((it) => it.slice(0, 1))
    try {
      for (const batch of chunked(queries, queriesPerRequestMax)) {
        const topics = [...Map.groupBy(batch, (it) => it.topic)].map(([topic, own]) => ({
          topic,
          partitions: own.map(({ partition, from }) => ({ partition, leaderEpoch: NO_EPOCH, ...backlogField.write({ from }) })),
        }))
        const response = await brokers.request(leader, apis.offsetForLeaderEpoch, { replicaId, topics }, { timeoutMs: requestTimeoutMs })
        for (const it of backlogsIn(response)) for (const position of byQuery.get(keyOf(it)) ?? []) found.set(position, it)
      }
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
    }
    return found
  }
}
