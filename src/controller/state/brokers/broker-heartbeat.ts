import { unreachable } from '../../../base/assert.ts'
import { sameList } from '../../../base/lists.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { type BrokerImage, isActive } from '../../../metadata/brokers-image.ts'
import { hasCordonedDirectories } from '../../../metadata/metadata-version.ts'
import { blockedBrokers, isFrozen, locate, timelineOf, verify } from '../../../metadata/timeline.ts'
import { busyPartitionsField } from '../../../protocol/busy-partitions.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { sessionExtensionField } from '../../../protocol/extended-timeout.ts'
import { blockedBrokerField, timelinePositionField, storedPositionField } from '../../../protocol/timeline-fields.ts'
import { transferReadinessField } from '../../../protocol/transfer-readiness.ts'
import { blockBroker } from '../cluster/timeline-conflicts.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { beginControlledShutdown, fenceBroker, removeFromDirectories, unfenceBroker } from './fencing.ts'

type Request = ControllerRequest<'brokerHeartbeat'>
type Response = ControllerResponse<'brokerHeartbeat'>

/**
 * The states of a registered broker (BrokerHeartbeatManager.calculateNextBrokerState):
 *
 *   fenced              -> unfenced             it has caught up
 *   fenced              -> shut down            it wants to shut down
 *   unfenced            -> fenced               it wants to be fenced, or its session expires (handled in `wake`)
 *   unfenced            -> controlled shutdown  it wants to shut down and is in an ISR
 *   unfenced            -> shut down            it wants to shut down and is in no ISR, or also wants to be fenced
 *   controlled shutdown -> shut down            it has no leader partitions, and all active brokers have seen that
 *
 * A broker that has shut down is fenced.
 */
type BrokerPhase = 'fenced' | 'unfenced' | 'controlled shutdown' | 'shut down'

/** BrokerHeartbeat (63) v0–2, ReplicationControlManager.processBrokerHeartbeat. */
export function brokerHeartbeat(state: ControllerState, now: Millis, request: Request, out: RecordBatch): Response {
  if (runsOnThisTimeline(state, now, request, out)) return heartbeatOnThisTimeline(state, now, request, out)
  return { errorCode: ErrorCode.STALE_BROKER_EPOCH, shouldShutDown: false, ...blockedBrokerField.write({ isInConflict: true }) }
}

export function heartbeatOnThisTimeline(state: ControllerState, now: Millis, request: Request, out: RecordBatch): Response {
  const broker = state.image.brokers.byId(request.brokerId)
  // The registration of a blocked broker may have the endpoints of another process.
  if (broker === undefined || broker.epoch !== request.brokerEpoch || blockedBrokers(state.image).has(broker.id))
    return { errorCode: ErrorCode.STALE_BROKER_EPOCH, shouldShutDown: false }
  state.sessions.touch(now, broker, request.currentMetadataOffset)
  state.shrinks.onHeartbeat(broker.id)
  const readiness = transferReadinessField.read(request)
  if (readiness !== null) state.transferReadiness.set(broker.id, readiness.isReady)
  // The backup thread's heartbeats have neither fields nor an offset.
  else if (request.currentMetadataOffset >= 0) state.transferReadiness.delete(broker.id)
  const stored = storedPositionField.read(request)
  if (stored !== null) state.timelineReports.storedPositions.set(broker.id, { brokerEpoch: broker.epoch, offset: stored.offset })
  if (isFrozen(state.image))
    return {
      errorCode: ErrorCode.NONE,
      isCaughtUp: isCaughtUp(state, broker, request),
      isFenced: broker.fenced,
      shouldShutDown: request.wantShutDown,
    }
  const { extensionMs } = state.sessions
  const fitnessFields = state.fitness.onHeartbeat(now, request)
  const from = phaseOf(broker)
  // During a sliced failover a heartbeat changes no metadata. The broker repeats its requests in every heartbeat.
  const { failover } = state
  if (failover.isRunning) failover.prioritize(busyPartitionsField.read(request)?.partitions ?? [])
  else onDirectories(state, broker, request, out)
  // One decision must not change a partition twice. Failed directories go first; the state transition waits for the next heartbeat.
  const to = failover.isRunning || out.size > 0 ? from : nextPhase(state, broker, from, request)
  if (to !== from) enter(state, broker, to, out)
  if (out.size > 0) state.sessions.setHeartbeatRecordsEnd(broker.id, state.nextOffset + out.size)
  if (to === 'controlled shutdown') recordShutdownOffset(state, broker, out)
  if (to === 'shut down') state.sessions.forget(broker.id)
  return {
    errorCode: ErrorCode.NONE,
    isCaughtUp: isCaughtUp(state, broker, request),
    isFenced: to === 'fenced' || to === 'shut down',
    shouldShutDown: to === 'shut down',
    ...(extensionMs === 0 ? fitnessFields : sessionExtensionField.write({ extensionMs }, fitnessFields)),
  }
}

/** A broker on another timeline reloads the metadata and registers again. It is blocked at once, so that nothing changes until then. */
function runsOnThisTimeline(state: ControllerState, now: Millis, request: Request, out: RecordBatch): boolean {
  const { image, nextOffset, timelineReports } = state
  const field = timelinePositionField.read(request)
  const position = field?.positions[0]
  if (field === null || position === undefined) return true
  const location = locate(timelineOf(image), position, nextOffset)
  const broker = image.brokers.byId(request.brokerId)
  const isRegistered = broker?.epoch === request.brokerEpoch
  if (location === 'inside' && isRegistered) timelineReports.confirming.add(broker.id)
  if (location !== 'outside') return true
  if (isRegistered && !field.acceptsLoss && verify(image, position, nextOffset) === 'conflict')
    blockBroker(state, now, broker, { isInConflict: true, position }, out)
  return false
}

function phaseOf(broker: BrokerImage): BrokerPhase {
  if (broker.fenced) return 'fenced'
  return broker.inControlledShutdown ? 'controlled shutdown' : 'unfenced'
}

function nextPhase(state: ControllerState, broker: BrokerImage, from: BrokerPhase, request: Request): BrokerPhase {
  switch (from) {
    case 'fenced':
      if (request.wantShutDown) return 'shut down'
      // A broker that was fenced during controlled shutdown can return only as a new incarnation.
      return !request.wantFence && !broker.inControlledShutdown && isCaughtUp(state, broker, request) ? 'unfenced' : 'fenced'
    case 'unfenced':
      if (request.wantFence) return request.wantShutDown ? 'shut down' : 'fenced'
      if (!request.wantShutDown) return 'unfenced'
      return state.index.inIsrCount(broker.id) > 0 ? 'controlled shutdown' : 'shut down'
    case 'controlled shutdown':
      return mayStop(state, broker) ? 'shut down' : 'controlled shutdown'
    case 'shut down':
      return from
    default:
      return unreachable(from)
  }
}

/**
 * A broker is caught up when it has replayed its own registration and the records that last fenced it. Kafka requires only the
 * registration, so it can unfence a broker that still acts as leader of partitions it has lost.
 */
function isCaughtUp(state: ControllerState, broker: BrokerImage, request: Request): boolean {
  return request.currentMetadataOffset >= (broker.fenced ? Math.max(broker.epoch, state.sessions.fenceOffset(broker.id)) : broker.epoch)
}

/** True when the broker has no leader partitions and every active broker has replayed the leader changes. */
function mayStop(state: ControllerState, broker: BrokerImage): boolean {
  const shutdownOffset = state.sessions.shutdownOffset(broker.id)
  return state.index.leaderships(broker.id) === 0 && shutdownOffset !== null && shutdownOffset <= lowestActiveOffset(state)
}

function lowestActiveOffset(state: ControllerState): Offset {
  let lowest = Infinity
  for (const broker of state.image.brokers.all()) {
    if (isActive(broker)) lowest = Math.min(lowest, state.sessions.metadataOffset(broker.id))
  }
  return lowest
}

function enter(state: ControllerState, broker: BrokerImage, phase: BrokerPhase, out: RecordBatch): void {
  switch (phase) {
    case 'unfenced':
      unfenceBroker(state, broker, out)
      return
    case 'controlled shutdown':
      beginControlledShutdown(state, broker, out)
      return
    case 'fenced':
    case 'shut down':
      if (!broker.fenced) fenceBroker(state, broker, out)
      return
    default:
      unreachable(phase)
  }
}

/** Remembers the offset of the last record that moved leadership off the broker. After a failover, the new controller uses its log end. */
function recordShutdownOffset(state: ControllerState, broker: BrokerImage, out: RecordBatch): void {
  if (state.sessions.shutdownOffset(broker.id) === null) state.sessions.setShutdownOffset(broker.id, state.nextOffset + out.size - 1)
}

/** Removes replicas in failed directories from the ISR and ELR, and records cordoned directories. */
function onDirectories(state: ControllerState, broker: BrokerImage, request: Request, out: RecordBatch): void {
  const failed = broker.logDirs.filter((directory) => request.offlineLogDirs.includes(directory))
  if (failed.length > 0) removeFromDirectories(state, broker.id, failed, out)
  // A broker with no directory left shuts itself down. An empty list in the record would mean "no change".
  if (failed.length > 0 && failed.length < broker.logDirs.length) {
    const logDirs = broker.logDirs.filter((directory) => !failed.includes(directory))
    out.add('brokerRegistrationChange', { brokerId: broker.id, brokerEpoch: broker.epoch, logDirs })
  }
  const cordoned = request.cordonedLogDirs === null ? null : [...request.cordonedLogDirs].sort()
  if (cordoned === null || !hasCordonedDirectories(state.image.metadataVersion)) return
  if (sameList(cordoned, broker.cordonedLogDirs ?? [])) return
  out.add('brokerRegistrationChange', { brokerId: broker.id, brokerEpoch: broker.epoch, cordonedLogDirs: cordoned })
}
