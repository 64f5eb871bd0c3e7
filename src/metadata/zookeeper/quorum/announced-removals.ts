import type { Millis } from '../../../base/units.ts'
import { ancestorsOf } from '../znodes/differences.ts'
import { type NotificationList, notificationLists } from '../znodes/notifications.ts'
import { isAtOrBelow } from '../znodes/paths.ts'
import type { SingleRequests } from './retry.ts'
import { childrenOf, getOrNull, textOf } from './znode-load.ts'

/** Only this many of a list's latest notifications are read. */
const notificationsMax = 1_000
/** A notification that is this much older than the latest one belongs to an earlier run of a tool. */
const runMsMax: Millis = 10 * 60_000

/**
 * The missing znodes that a tool has deleted as a request. A tool follows each deletion with a notification that names the znode, and Kafka
 * acts only on that. `deleteall` writes none, so its deletions do not count, however slow it is and wherever it stops.
 * Rejects with ZooKeeperError.
 */
export async function announcedRemovals(zk: SingleRequests, missing: readonly string[]): Promise<readonly string[]> {
  const announced: string[] = []
  for (const list of notificationLists) {
    const candidates = missing.filter((path) => list.roots.some((root) => isAtOrBelow(path, root)))
    if (candidates.length === 0) continue
    const { named, latestZxid } = await readNotifications(zk, list)
    for (const path of candidates) if (named.has(path) && latestZxid > (await lastRemovalZxid(zk, path))) announced.push(path)
  }
  return announced
}

async function readNotifications(zk: SingleRequests, list: NotificationList) {
  const names = (await childrenOf(zk, list.path)).toSorted().slice(-notificationsMax)
  const found = (await Promise.all(names.map((name) => getOrNull(zk, `${list.path}/${name}`)))).filter((it) => it !== null)
  const latestAt = Math.max(...found.map((it) => it.stat.ctime))
  return {
    named: new Set(found.filter((it) => latestAt - it.stat.ctime <= runMsMax).map((it) => list.subjectOf(textOf(it)))),
    latestZxid: found.reduce((latest, { stat }) => (stat.czxid > latest ? stat.czxid : latest), 0n),
  }
}

/** An upper bound on the zxid of the znode's deletion. */
async function lastRemovalZxid(zk: SingleRequests, path: string): Promise<bigint | number> {
  for (const parent of ancestorsOf(path)) {
    const stat = await zk.exists(parent)
    if (stat !== null) return stat.pzxid
  }
  return Infinity
}
