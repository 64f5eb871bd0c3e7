import type { Clock } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { isTransient, type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'

export type SingleRequests = Pick<ZooKeeper, 'get' | 'exists' | 'children' | 'sync' | 'create'>

const backoffMsFirst: Millis = 20
const backoffMsMax: Millis = 1_000

/** The pause after `failures` consecutive failures, counted from 1. */
export function backoffMs(failures: number): Millis {
  return Math.min(backoffMsMax, backoffMsFirst * 2 ** (failures - 1))
}

/** Repeats a request while the server is too busy for it. The end of the session ends the retries, because the request then fails with another error. */
export async function retryTransient<T>(clock: Clock, request: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof ZooKeeperError) || !isTransient(error.code)) throw error
    }
    await sleep(clock, backoffMs(failures))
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
