import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import { isTransient, type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'

export type SingleRequests = Pick<ZooKeeper, 'get' | 'exists' | 'children' | 'sync' | 'create'>

export const requestBackoff: Backoff = { firstMs: 20, maxMs: 1_000 }

/** Repeats a request while the server is too busy for it. The end of the session ends the retries, because the request then fails with another error. */
export async function retryTransient<T>(clock: Clock, request: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof ZooKeeperError) || !isTransient(error.code)) throw error
    }
    await sleep(clock, backoffMs(requestBackoff, retries))
  }
}

/** For long sequences of requests, such as loading the metadata, where one throttled request must not restart the sequence. */
export function withRetries(clock: Clock, zk: SingleRequests): SingleRequests {
  return {
    exists: (path) => retryTransient(clock, () => zk.exists(path)),
    create: (path, data, mode) => retryTransient(clock, () => zk.create(path, data, mode)),
    get: (path) => retryTransient(clock, () => zk.get(path)),
    children: (path) => retryTransient(clock, () => zk.children(path)),
    sync: (path) => retryTransient(clock, () => zk.sync(path)),
  }
}
