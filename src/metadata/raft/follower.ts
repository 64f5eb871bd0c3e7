import { assert } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import { type Millis, NEVER, NO_NODE, type NodeId, type Offset } from '../../base/units.ts'
import type { RaftCore } from './core.ts'
import { onLeaderContact, learn, onLeaderEnded, onLeaderRefused } from './election.ts'
import type { BatchSpan, FetchResponse, FetchSnapshotResponse } from './messages.ts'
import { type Call, earliest, type Follower } from './roles.ts'
import type { VotersRecord } from './voter-set-history.ts'
import { maybeRequestVoterChange } from './voter-requests.ts'
import { bootstrapServerId, type ReplicaKey } from './voters.ts'

/** The follower: one fetch at a time from the end of its durable log, truncation, and snapshot transfer. */

/** The leader lacks committed records. Raft rules that out, unless a majority of the voters have lost their disks. */
export class DivergedLogError extends Error {
  override readonly name = 'DivergedLogError'

  constructor(leaderId: NodeId, offset: Offset) {
    super(`The metadata log of leader ${leaderId} lacks records that this node holds below offset ${offset}`)
  }
}

export function onFollowerTimer(core: RaftCore, now: Millis, role: Follower): void {
  if (core.probesForLeader && now >= observerGivesUpAt(core, role)) {
    core.silentLeader = { id: role.leaderId, epoch: core.epoch, probeCall: null }
    core.becomeUnattached(now, now)
  } else maybeFetch(core, now, role)
}

export function followerWakeAt(core: RaftCore, role: Follower): Millis {
  return earliest(role.electionAt, nextFetchAt(core, role), core.probesForLeader ? observerGivesUpAt(core, role) : NEVER)
}

/**
 * An observer gives up sooner than a voter, because giving up causes no election: it probes the voters and learns the leader immediately.
 */
function observerGivesUpAt(core: RaftCore, role: Follower): Millis {
  return (
    role.lastContactAt + core.timing.fetchMaxWaitMs + Math.max(core.timeouts.fetchTimeoutMs(role.leaderId) / 4, core.timeouts.floorMs / 2)
  )
}

/**
 * A fetch acknowledges all records below its offset, so it waits until the writes are durable. While appends are slow, the follower repeats
 * its previous fetch at the idle interval. That acknowledges nothing new but keeps leader and follower in contact; an election would only
 * put more load on the same disks.
 */
function nextFetchAt({ writes, log, timing }: RaftCore, role: Follower): Millis {
  if (role.fetching !== null) return NEVER
  if (writes.allDurable) return role.fetchAt
  const awaitsAppends = writes.stateIsDurable && writes.persistedOffset >= log.startOffset && writes.persistedOffset < log.endOffset
  return awaitsAppends ? role.fetchAt + timing.fetchMaxWaitMs : NEVER
}

export function maybeFetch(core: RaftCore, now: Millis, role: Follower): void {
  if (now < nextFetchAt(core, role)) return
  role.fetching =
    role.download === null ? sendFetch(core, now, role.leaderId, core.timing.fetchMaxWaitMs) : sendFetchSnapshot(core, now, role)
}

/**
 * A controller that knows no voters fetches without its id. It may be a reformatted voter, and a stale leader from before the upgrade to
 * `kraft.version` 1 would count it by id alone (RAFT-17).
 */
function fetchingReplica(core: RaftCore): ReplicaKey {
  return core.isController && core.knownVoters === null ? { ...core.local, id: NO_NODE } : core.local
}

function sendFetch(core: RaftCore, now: Millis, to: number, maxWaitMs: Millis): number {
  const fetchOffset = core.writes.persistedOffset
  return core.send(now, to, {
    kind: 'fetch',
    epoch: core.epoch,
    replica: fetchingReplica(core),
    fetchOffset,
    lastFetchedEpoch: core.log.epochBefore(fetchOffset),
    highWatermark: core.highWatermark,
    maxWaitMs,
  })
}

function sendFetchSnapshot(core: RaftCore, now: Millis, role: Follower): number {
  assert(role.download !== null, 'a snapshot is being fetched')
  const { id, position } = role.download
  return core.send(now, role.leaderId, {
    kind: 'fetchSnapshot',
    epoch: core.epoch,
    replica: fetchingReplica(core),
    snapshotId: id,
    position,
  })
}

export function onFetchResponse(core: RaftCore, now: Millis, call: Call, response: FetchResponse): void {
  core.timeouts.set(call.to, response.isFromKafka === true)
  if (core.isController && response.announcedRecords !== undefined) core.timeouts.onAnnounced(now, response.announcedRecords)
  // Before the election timer restarts. A batch below the high watermark is usually old, and the leader has finished with it.
  for (const { baseOffset, endOffset } of core.isController ? response.batches : [])
    if (baseOffset >= core.log.endOffset && endOffset >= response.highWatermark) core.timeouts.onBatch(now, endOffset - baseOffset)
  const role = onResponseHeader(core, now, call, response.error, response)
  if (role === null) return
  const wasRepeated = call.request.kind === 'fetch' && call.request.fetchOffset < core.log.endOffset
  if (wasRepeated) return maybeFetch(core, now, role)
  role.isCaughtUp = false
  if (response.diverging !== null) return truncate(core, now, role, response)
  if (response.snapshotId !== null) return beginDownload(core, now, role, response)
  if (!append(core, call, response.batches, response.votersRecords ?? [])) role.fetchAt = now + core.timing.retryBackoffMs
  core.advanceHighWatermark(Math.min(response.highWatermark, core.log.endOffset))
  maybeRestore(core, now, role, response.highWatermark)
  role.isCaughtUp = core.loss === null && response.highWatermark > 0 && response.highWatermark <= core.log.endOffset
  if (role.isCaughtUp) core.survey?.onCaughtUp(response.highWatermark)
  maybeRequestVoterChange(core, now, role, response.highWatermark)
  maybeFetch(core, now, role)
}

/**
 * Clears the loss once the log has all committed records again. Every leader elected without this voter has those records, and its high
 * watermark is reliable once it covers a record of its own epoch. In the epoch of the loss, the leader may still count this voter's earlier
 * acknowledgements, so the log must also reach the lost end offset.
 */
function maybeRestore(core: RaftCore, now: Millis, role: Follower, highWatermark: Offset): void {
  const { loss, log } = core
  if (loss === null || highWatermark > log.endOffset || highWatermark <= log.startOffset) return
  if (log.epochBefore(highWatermark) !== core.epoch || !core.writes.allDurable) return
  if (core.epoch <= loss.epoch && log.endOffset < loss.endOffset) return
  core.loss = null
  core.emit({ kind: 'restored' })
  onLeaderContact(core, role, now)
}

/** Processes the epoch and leader that every fetch response carries. Returns the role only for a successful response from the leader. */
function onResponseHeader(
  core: RaftCore,
  now: Millis,
  call: Call,
  error: FetchResponse['error'],
  header: { readonly epoch: number; readonly leaderId: number },
): Follower | null {
  const role = core.role
  endCall(core, call)
  if (namesSilentLeader(core, call, header)) {
    if (role.kind === 'unattached') role.probeAt = now + core.timing.retryBackoffMs * 2
    return null
  }
  core.silentLeader = null
  learn(core, now, header.epoch, header.leaderId)
  if (core.role !== role) return null
  if (role.kind === 'unattached') {
    role.probeAt = now + core.timing.retryBackoffMs * 2
    return null
  }
  if (role.kind !== 'follower' || header.epoch !== core.epoch) return retryLater(core, now)
  if (error === 'NOT_LEADER_OR_FOLLOWER' || error === 'BROKER_NOT_AVAILABLE') return onLeaderSteppedDown(core, now)
  if (error !== 'NONE') return retryLater(core, now)
  onLeaderContact(core, role, now)
  role.failures = 0
  role.fetchAt = now
  return role
}

function namesSilentLeader(core: RaftCore, call: Call, header: { readonly epoch: number; readonly leaderId: number }): boolean {
  const silent = core.silentLeader
  if (silent === null || call.to === silent.id || core.role.kind !== 'unattached') return false
  return header.epoch <= silent.epoch && (header.leaderId === silent.id || header.leaderId === NO_NODE)
}

function endCall(core: RaftCore, call: Call): void {
  const role = core.role
  if (role.kind === 'follower' && role.fetching === call.id) role.fetching = null
  if (role.kind === 'unattached' && role.probing === call.id) role.probing = null
}

function retryLater(core: RaftCore, now: Millis): null {
  if (core.role.kind === 'follower') core.role.fetchAt = now + core.timing.retryBackoffMs
  return null
}

/** The leader of this epoch responded that it is not the leader. It will not lead again in this epoch. */
function onLeaderSteppedDown(core: RaftCore, now: Millis): null {
  onLeaderEnded(core, now + core.between(0, core.timing.firstElectionMs), now + core.timing.retryBackoffMs)
  return null
}

export function onFetchFailed(core: RaftCore, now: Millis, call: Call, refused: boolean): void {
  endCall(core, call)
  const role = core.role
  if (role.kind === 'unattached') role.probeAt = now + core.timing.retryBackoffMs * 2
  if (role.kind !== 'follower') return
  // The first retries are almost immediate: a closed connection proves little, but a refused one shows that the leader is down.
  role.failures += 1
  role.fetchAt = now + backoffMs({ firstMs: 1, maxMs: core.timing.retryBackoffMs }, role.failures)
  if (!refused) return
  if (!core.probesForLeader) onLeaderRefused(core, now)
  else core.becomeUnattached(now, now + core.timing.retryBackoffMs * 2)
}

/**
 * Appends the batches that continue the log. Ignores the whole response if they do not, because it belongs to another fetch or the sender
 * is faulty. Batches above the current epoch are left for a fetch in their epoch.
 */
function append(core: RaftCore, call: Call, batches: readonly BatchSpan[], votersRecords: readonly VotersRecord[]): boolean {
  const start = core.log.endOffset
  const wellFormed = batches.every((batch, at) => {
    const before = batches[at - 1]
    const continues = batch.baseOffset === (before?.endOffset ?? start) && batch.endOffset > batch.baseOffset
    return continues && batch.epoch >= (before?.epoch ?? core.log.lastEpoch) && batch.epoch > 0
  })
  if (!wellFormed || call.request.kind !== 'fetch' || call.request.fetchOffset !== start) return batches.length === 0
  const taken = batches.filter((batch) => batch.epoch <= core.epoch)
  for (const batch of taken) core.log.append(batch.epoch, batch.endOffset)
  if (taken.length === 0) return batches.length === 0
  const endOffset = core.log.endOffset
  core.emit({ kind: 'appendFetched', write: core.writes.append(endOffset), call: call.id, baseOffset: start, endOffset })
  core.changeHistory((history) => {
    for (const record of votersRecords) if (record.offset >= start && record.offset < endOffset) history.append(record)
  })
  return true
}

/**
 * Truncates by epoch, never by high watermark, over as many fetches as it takes for the logs to match. Committed records are never
 * truncated (RAFT-12).
 */
function truncate(core: RaftCore, now: Millis, role: Follower, response: FetchResponse): void {
  assert(response.diverging !== null, 'the logs diverge')
  const to = core.log.truncationPoint(response.diverging)
  const committed = Math.max(core.highWatermark, core.committedBeforeStart)
  if (to < committed) throw new DivergedLogError(role.leaderId, committed)
  if (to >= core.log.endOffset) {
    role.fetchAt = now + core.timing.retryBackoffMs
    return
  }
  core.log.truncate(to)
  core.emit({ kind: 'truncate', write: core.writes.truncate(to), endOffset: to })
  core.changeHistory((history) => history.truncate(to))
  maybeFetch(core, now, role)
}

function beginDownload(core: RaftCore, now: Millis, role: Follower, response: FetchResponse): void {
  const id = response.snapshotId
  assert(id !== null, 'the leader names a snapshot')
  if (id.offset < core.committedBeforeStart) throw new DivergedLogError(role.leaderId, core.committedBeforeStart)
  // A snapshot below the local high watermark would retract delivered records.
  if (id.offset <= core.highWatermark && core.log.endOffset > 0) role.fetchAt = now + core.timing.retryBackoffMs
  else role.download = { id, position: 0, voters: null }
  maybeFetch(core, now, role)
}

export function onFetchSnapshotResponse(core: RaftCore, now: Millis, call: Call, response: FetchSnapshotResponse): void {
  const role = onResponseHeader(core, now, call, response.error, response)
  const current = core.role
  if (role === null) {
    // The leader has replaced or lost the snapshot. The next fetch finds out which.
    if (current.kind === 'follower' && isSnapshotError(response.error)) current.download = null
    return
  }
  const download = role.download
  const { snapshotId, position, length, size } = response
  const expected = download !== null && snapshotId.offset === download.id.offset && snapshotId.epoch === download.id.epoch
  if (!expected || position !== download.position || (length === 0 && position < size)) {
    role.download = null
    role.fetchAt = now + core.timing.retryBackoffMs
    return
  }
  core.emit({ kind: 'snapshotChunk', call: call.id, snapshotId, position })
  download.position = position + length
  download.voters = response.voters ?? download.voters
  if (download.position >= size) install(core, role)
  maybeFetch(core, now, role)
}

function isSnapshotError(error: FetchSnapshotResponse['error']): boolean {
  return error === 'SNAPSHOT_NOT_FOUND' || error === 'POSITION_OUT_OF_RANGE'
}

function install(core: RaftCore, role: Follower): void {
  assert(role.download !== null, 'a snapshot was fetched')
  const { id: snapshotId, voters } = role.download
  role.download = null
  core.log.replaceWith(snapshotId)
  core.emit({ kind: 'installSnapshot', write: core.writes.replace(snapshotId.offset), snapshotId })
  core.changeHistory((history) => history.replaceWith(snapshotId.offset, voters))
  core.advanceHighWatermark(snapshotId.offset)
}

/**
 * An observer without a leader probes the voters and bootstrap servers one at a time. A leader that timed out is probed in parallel, so its silence delays
 * nothing. If either side had only stalled, the observer follows it again immediately, which no other voter's response could cause.
 */
export function onProbeTimer(core: RaftCore, now: Millis): void {
  const role = core.role
  if (role.kind !== 'unattached' || !core.probesForLeader || role.probing !== null || now < role.probeAt || core.stopping) return
  if (!core.writes.allDurable) return
  const silent = core.silentLeader
  if (silent !== null && (silent.probeCall === null || !core.calls.has(silent.probeCall)))
    silent.probeCall = sendFetch(core, now, silent.id, 0)
  const voters = core.isController ? core.voters.others(core.local.id) : core.voters.voters
  const reachable = [...voters.map((voter) => voter.id), ...bootstrapServerIds(core)].filter((id) => id !== silent?.id)
  const others = reachable.filter((id) => id !== core.lastProbed)
  if (reachable.length === 0) {
    role.probing = silent?.probeCall ?? null
    if (role.probing === null) role.probeAt = NEVER
    return
  }
  core.lastProbed = core.pick(others.length > 0 ? others : reachable)
  role.probing = sendFetch(core, now, core.lastProbed, 0)
}

function bootstrapServerIds(core: RaftCore): NodeId[] {
  return Array.from({ length: core.bootstrapServers }, (_unused, index) => bootstrapServerId(index))
}

/** A voter that was away for long may know only voters that have been replaced, so it also asks a bootstrap server in each pre-vote. */
export function maybeDiscoverLeader(core: RaftCore, now: Millis): void {
  if (core.bootstrapServers === 0 || !core.writes.allDurable) return
  if (core.discoveryCall !== null && core.calls.has(core.discoveryCall)) return
  core.discoveryCall = sendFetch(core, now, core.pick(bootstrapServerIds(core)), 0)
}

/** The response may name the leader that this voter timed out on, which must not delay the election. */
export function onDiscoveryResponse(core: RaftCore, now: Millis, response: FetchResponse): void {
  if (response.epoch > core.epoch || core.leaderId === NO_NODE) learn(core, now, response.epoch, response.leaderId)
}
