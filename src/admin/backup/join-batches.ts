import { relativeOffsetMax } from '../../log/segments/segment.ts'
import type { Batches } from '../restore-engine/partition-writer.ts'

const joinedBytesMax = 1_000_000
/** Under a throttle, a joined append covers at most this time, so that joining causes no bursts. */
const burstSeconds = 0.1

/** Joins small appends of a restore, because each costs a round trip and a flush. A failed read still follows all batches before it. */
export async function* joinBatches(appends: AsyncIterable<Batches>, bytesPerSecond = 0): AsyncGenerator<Batches, void> {
  const bytesMax = Math.min(joinedBytesMax, bytesPerSecond * burstSeconds || Infinity)
  const held: Batches[] = []
  let heldBytes = 0
  function* release(): Generator<Batches> {
    const parts = held.splice(0)
    heldBytes = 0
    const [first, last] = [parts[0], parts.at(-1)]
    if (first === undefined || last === undefined) return
    yield first === last ? first : { ...first, batches: Buffer.concat(parts.map((it) => it.batches)), to: last.to }
  }
  try {
    for await (const next of appends) {
      const baseOffset = Number((held[0] ?? next).batches.readBigInt64BE(0))
      const fits = heldBytes + next.batches.length <= bytesMax && next.to - 1 - baseOffset <= relativeOffsetMax
      if (!fits || next.followsHole === true) yield* release()
      held.push(next)
      heldBytes += next.batches.length
      if (heldBytes >= bytesMax) yield* release()
    }
  } catch (error) {
    yield* release()
    throw error
  }
  yield* release()
}
