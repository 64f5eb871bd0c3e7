import type { TestContext } from 'node:test'
import { jobHeader } from '../../../protocol/queues/job-headers.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { MoverClient } from '../../timers/mover-client.ts'

/** A batch of one job that is due. Every timer partition accepts it, because its origin marks it as a mover's copy. */
export function movedJob(timestamp = 1_700_000_000_000): Buffer {
  return buildBatch({ timestamp }, [{ value: Buffer.from('job'), headers: [jobHeader('origin', 't0-0-1')] }])
}

/** The brokers move no jobs until the test ends, so that it can move them itself. */
export function withoutMovers(t: TestContext): void {
  const idle: MoverClient['run'] = (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve()))
  t.mock.method(MoverClient.prototype, 'run', idle)
}
