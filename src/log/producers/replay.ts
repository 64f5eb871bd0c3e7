import type { Offset } from '../../base/units.ts'
import { CorruptLogError } from '../outcomes.ts'
import { producerAppendOf } from './producer-append.ts'
import type { ProducerState } from './producer-state.ts'
import { positionOf } from '../segments/lookup.ts'
import type { Scan, ScanEnd } from '../segments/scan.ts'
import { replayWindowBytes, scanBatches } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'

export interface ReplayStep {
  readonly segment: Segment
  readonly scan: Scan
}

/** Yields one scan per segment, in order, that applies the batches in [from, to) to `producers`. The caller runs the scans. */
export function* replayProducers(segments: readonly Segment[], from: Offset, to: Offset, producers: ProducerState): Generator<ReplayStep> {
  // After a clean shutdown the newest snapshot is at the log end. Returning early saves an index lookup per partition at startup.
  if (from >= to) return
  for (const [i, segment] of segments.entries()) {
    const next = segments[i + 1]?.baseOffset ?? Infinity
    if (next <= from || segment.baseOffset >= to || segment.size === 0) continue
    const start = segment.baseOffset >= from ? 0 : positionOf(segment, from)
    yield { segment, scan: replaySegment(segment, start, to, producers) }
  }
}

/**
 * The corruption that ended a replay scan, if any. The producer state then lacks the later batches, so their duplicates would be accepted.
 */
export function replayError({ segment }: ReplayStep, { position, problem }: ScanEnd): CorruptLogError | null {
  return problem === null ? null : new CorruptLogError(segment.logPath, position, segment.baseOffset, problem)
}

function replaySegment(segment: Segment, start: number, to: Offset, producers: ProducerState): Scan {
  return scanBatches({ from: start, until: segment.size, checkCrc: false, windowBytes: replayWindowBytes }, (header, _position, batch) => {
    if (header.baseOffset >= to) return 'stop'
    const append = producerAppendOf(header, header.isControl ? batch : null)
    if (append !== null) producers.apply(append)
    return 'continue'
  })
}
