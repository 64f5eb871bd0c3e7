import { assert } from '../../base/assert.ts'
import { asFatal, FatalError } from '../../base/containment.ts'
import type { Epoch, Timestamp } from '../../base/units.ts'
import type { AppendPlan } from './append-plan.ts'
import { planFollowerAppend, planLeaderAppend, stamp } from './append-plan.ts'
import { producerAppendOf } from '../producers/end-marker.ts'
import type { LogState } from '../log-state.ts'
import { isSoundAhead, takeAhead } from './long-writes.ts'
import { type AppendOutcome, CorruptLogError, type FollowerOutcome } from '../outcomes.ts'
import { UndoError } from '../segments/undo.ts'
import { greatestTimestamp, rollIfDue } from './rolling.ts'

export function appendAsLeader(log: LogState, records: Buffer, leaderEpoch: Epoch, now: Timestamp, isLent: boolean): AppendOutcome {
  if (leaderEpoch < log.epochs.latestEpoch)
    throw new FatalError(`log ${log.directory}`, `append under epoch ${leaderEpoch} after ${log.epochs.latestEpoch}`)
  const baseOffset = log.end
  const append = { records, leaderEpoch, now, logEndOffset: baseOffset, config: log.config }
  const plan = planLeaderAppend(append, log.producers)
  if (plan.kind !== 'plan') return plan
  commit(log, records, stamp(append, plan), now)
  const lastOffset = log.end - 1
  if (isLent) log.tail.lend(baseOffset, lastOffset, records)
  else log.tail.push(baseOffset, lastOffset, records)
  const logAppendTime = log.config.timestampType === 'LogAppendTime' ? now : -1
  return { kind: 'appended', baseOffset, lastOffset, logAppendTime, bytes: plan.bytes, recordCount: plan.recordCount }
}

export function appendAsFollower(log: LogState, records: Buffer, maxEpoch: Epoch, now: Timestamp): FollowerOutcome {
  const plan = planFollowerAppend(records, log.end, maxEpoch, isSoundAhead(log, records))
  if (plan.kind === 'refused') return plan
  if (plan.batches.length > 0) commit(log, plan.bytes === records.length ? records : records.subarray(0, plan.bytes), plan, now)
  // Nobody reads here what another broker leads: a new leader's followers find what they miss in its files
  log.tail.clear()
  return {
    kind: 'appended',
    batches: plan.batches.length,
    bytes: plan.bytes,
    baseOffset: plan.batches[0]?.baseOffset ?? log.end,
    lastOffset: log.end - 1,
    maxTimestamp: greatestTimestamp(plan),
    skippedBatches: plan.skippedBatches,
  }
}

/** The bytes first; only when they are written does anything else change. Throws DiskError, UndoError. */
function commit(log: LogState, records: Buffer, plan: AppendPlan, now: Timestamp): void {
  const first = plan.batches[0]
  const last = plan.batches.at(-1)
  assert(first !== undefined && last !== undefined && first.baseOffset >= log.end, 'an append goes to the end')
  const written = takeAhead(log, records, now)
  if (written === 0) rollIfDue(log, plan, now)
  if (log.active.size === 0) log.namesUnsynced = true
  try {
    log.active.append(records, plan.batches, log.config, written)
    log.active.modifiedAt = now
    log.end = last.lastOffset + 1
    updateEpochsAndProducers(log, records, plan)
  } catch (error) {
    // After any other error the file, its indexes and the producer state may disagree.
    throw error instanceof UndoError || error instanceof CorruptLogError ? error : asFatal(`log ${log.directory}`, error)
  }
}

function updateEpochsAndProducers(log: LogState, records: Buffer, plan: AppendPlan): void {
  let at = 0
  for (const batch of plan.batches) {
    log.epochs.assign(batch.leaderEpoch, batch.baseOffset)
    const append = producerAppendOf(batch, batch.isControl ? records.subarray(at, at + batch.sizeBytes) : null)
    if (append !== null) log.producers.apply(append)
    at += batch.sizeBytes
  }
}
