import type { Operation } from '../../metadata/zookeeper/client/wire/operations.ts'
import type { Request } from '../../metadata/zookeeper/client/wire/requests.ts'
import type { Tree } from './tree.ts'

/** A hard quota on a znode and its descendants, with `enforceQuota=true`. */
export interface Quota {
  readonly path: string
  readonly countMax?: number
  readonly bytesMax?: number
}

/** The configuration of all servers of a model ensemble. A test may change it while they run. */
export interface ServerSettings {
  /** `jute.maxbuffer`: a longer request closes the connection. */
  requestBytesMax: number
  /** Version 3.5 responds to a persistent watch with an error and closes the connection. WatchManagerOptimized responds with another error. */
  persistentWatches: 'supported' | 'version3.5' | 'watchManagerOptimized'
  /** `sessionRequireClientSASLAuth` */
  requiresSasl: boolean
  /** The servers behave as with `readonlymode.enabled` and no quorum. */
  isReadOnly: boolean
  /** `maxClientCnxns`, counted over all clients of a server. */
  connectionsMax: number
  quota: Quota | null
  /** Whether a request has waited longer than `zookeeper.throttled_op_wait_time`. */
  throttles: (request: Request) => boolean
}

export const defaultServerSettings: Readonly<ServerSettings> = {
  requestBytesMax: 0xf_ffff,
  persistentWatches: 'supported',
  requiresSasl: false,
  isReadOnly: false,
  connectionsMax: Infinity,
  quota: null,
  throttles: () => false,
}

/**
 * The quota check for the operations of one request (ZooKeeperServer.checkQuota). Each operation is compared with the usage before the request, so a
 * multi can overshoot the quota. Above the quota, even a write that shrinks a znode is rejected.
 * A real server can overshoot further, because its usage also omits earlier requests that it has not applied yet.
 */
export function quotaCheck(tree: Tree, quota: Quota | null): (operation: Operation) => boolean {
  if (quota === null) return () => true
  const { path: root, countMax = Infinity, bytesMax = Infinity } = quota
  const covers = (path: string): boolean => path === root || path.startsWith(`${root}/`)
  const sizeOf = (path: string): number => tree.get(path)?.data.length ?? 0
  const used = tree.paths().filter(covers)
  const usedBytes = used.reduce((sum, path) => sum + sizeOf(path), 0)
  return (operation) => {
    if ((operation.op !== 'create' && operation.op !== 'set') || !covers(operation.path)) return true
    if (operation.op === 'create' && used.length + 1 > countMax) return false
    const growth = operation.data.length - sizeOf(operation.path)
    return growth === 0 || usedBytes + growth <= bytesMax
  }
}
