import type { ThroughputEvent } from '../../src/admin/http/api/throughput.ts'
import { onEvent } from './events.ts'
import { Store } from './store.ts'

const THROUGHPUT_SPAN_MS = 120_000

/** Oldest first. */
export const samples = new Store<readonly ThroughputEvent[]>([])

/** Collects samples on every view, so that the chart continues after a visit to another one. */
export function collectThroughput(): () => void {
  const stop = onEvent('throughput', (data) => {
    const sample = data as ThroughputEvent
    samples.set([...samples.value.filter(({ time }) => time < sample.time && time >= sample.time - THROUGHPUT_SPAN_MS), sample])
  })
  return () => {
    stop()
    samples.set([])
  }
}
