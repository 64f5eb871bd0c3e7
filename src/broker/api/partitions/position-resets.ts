// A consumer that validates no leader epochs gets OFFSET_OUT_OF_RANGE if it was ahead of the mirror at a failover. With
// `auto.offset.reset=latest` it would then skip every record since the switch, so that one lookup returns the switch offset (decision 0142).
// A mirror follows a deletion sooner than a commit, so a copied offset can also be below the log. The lookup then returns the log's start.
import type { Millis, Offset } from '../../../base/units.ts'

/** A later lookup is not a reaction to the error. */
const resetDelayMaxMs: Millis = 10_000

interface Reset {
  readonly offset: Offset
  readonly expiresAt: Millis
}

/** By connection, and then by hosted partition. */
const resets = new WeakMap<object, WeakMap<object, Reset>>()

export function expectReset(connection: object, partition: object, offset: Offset, now: Millis): void {
  const own = resets.get(connection) ?? new WeakMap<object, Reset>()
  resets.set(connection, own.set(partition, { offset, expiresAt: now + resetDelayMaxMs }))
}

export function takeResetOffset(connection: object, partition: object, now: Millis): Offset | null {
  const own = resets.get(connection)
  const reset = own?.get(partition)
  own?.delete(partition)
  return reset !== undefined && now < reset.expiresAt ? reset.offset : null
}
