// The problems and warnings about disk space. Pure.
import type { BrokerState } from './cluster-state.ts'
import type { Problem } from './problem.ts'

/** The threshold of the KafkaDiskLow alert. */
const nearlyFullFreeShare = 0.15

export function diskFindings({ id, directories }: BrokerState): Problem[] {
  return directories.flatMap(({ path, space, isFull = false }) => {
    const freeShare = space === undefined ? 1 : space.freeBytes / space.totalBytes
    if (!isFull && freeShare >= nearlyFullFreeShare) return []
    const condition = isFull ? 'is full, and rejects writes' : `is nearly full: ${Math.floor(100 * freeShare)}% of its disk is free`
    const message = `Log directory ${path} of broker ${id} ${condition}. Free disk space, lower the retention, or grow the disk.`
    return { kind: isFull ? 'disk-full' : 'disk-nearly-full', nodes: [id], message, partitions: [] }
  })
}
