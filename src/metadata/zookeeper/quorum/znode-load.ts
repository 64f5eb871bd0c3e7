import { type FoundZnode, hiddenText } from '../znodes/differences.ts'
import { ifReadable } from '../znodes/json.ts'
import { imageRoots, paths, persistentPaths } from '../znodes/paths.ts'
import { journalledIn, journalPath, type StoredLog, storedLogIn } from '../znodes/stored-log.ts'
import { type ZnodeChange, ZnodePlan, ZnodeTree } from '../znodes/znode-tree.ts'
import { type ZNode, type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'
import type { SingleRequests } from './retry.ts'

/** The client methods that loading needs. */
export type ZnodeReader = Pick<ZooKeeper, 'get' | 'children' | 'sync'>

/** The maximum number of concurrent reads. */
const readsMax = 512

export interface LoadedZnodes {
  /** The znodes, with the journal's changes applied. */
  readonly tree: ZnodeTree
  /** Null if `/odradek/log` is unreadable. */
  readonly stored: StoredLog | null
  /** The version of `/odradek/log`. */
  readonly logVersion: number
  /** The journal's changes, which may not have been written to their znodes yet. */
  readonly redo: readonly ZnodeChange[]
  /** The paths of all journal znodes, including leftovers, children first. */
  readonly journal: readonly string[]
}

/**
 * Loads the metadata. The reads are consistent only without concurrent writers, so the caller must be the elected controller, or the
 * cluster must be stopped. Rejects with ZooKeeperError.
 */
export async function loadZnodes(zk: ZnodeReader, missingParents: readonly string[] = []): Promise<LoadedZnodes> {
  await zk.sync(paths.log)
  const log = await zk.get(paths.log)
  const stored = ifReadable(() => storedLogIn(textOf(log)))
  const tree = await readBelow(zk, imageRoots)
  // Add the empty parent znodes that were not read.
  for (const path of persistentPaths) if (!tree.has(path) && !missingParents.includes(path)) tree.put(path, '')
  const pieces = await readBelow(zk, [paths.journal])
  // Another program may have changed the journalled znodes, so the changes are planned again. A damaged piece fails the checksum.
  const plan = new ZnodePlan(tree)
  for (let at = 0; at < Math.min(stored?.journal ?? 0, pieces.size); at += 1) {
    for (const { path, text } of ifReadable(() => journalledIn(journalPath(at), pieces.get(journalPath(at)) ?? '')) ?? []) {
      if (text === null) plan.removeAll(path)
      else plan.put(path, text)
    }
  }
  return { tree, stored, logVersion: log.stat.version, redo: plan.finish(), journal: [...pieces.below(paths.journal)].reverse() }
}

/** Reads these znodes and all their descendants. Skips missing znodes. */
export async function readBelow(zk: ZnodeReader, roots: readonly string[]): Promise<ZnodeTree> {
  const tree = new ZnodeTree()
  await readZnodes(zk, roots, (path, { text }) => tree.put(path, text))
  return tree
}

type PresentZnode = FoundZnode & { readonly text: string }

/** Like `readBelow`, but passes each znode to `visit`. */
export async function readZnodes(
  zk: ZnodeReader,
  roots: readonly string[],
  visit: (path: string, znode: PresentZnode) => void,
): Promise<void> {
  const queue = [...roots]
  for (let at = 0; at < queue.length;) {
    const now = queue.slice(at, at + readsMax)
    at += now.length
    for (const it of await Promise.all(now.map((path) => readOne(zk, path)))) {
      if (it === null) continue
      visit(it.path, it.znode)
      for (const name of it.names) queue.push(`${it.path}/${name}`)
    }
  }
}

async function readOne(zk: ZnodeReader, path: string): Promise<{ path: string; znode: PresentZnode; names: readonly string[] } | null> {
  const node = await getOrNull(zk, path)
  if (node === null) return null
  const { version, mtime, childCount } = node.stat
  return { path, znode: { text: textOf(node), version, modifiedAt: mtime }, names: childCount === 0 ? [] : await childrenOf(zk, path) }
}

/** A reader to which a znode that it may not read has the content `hiddenText`, and no children. */
export function toleratingHidden(zk: SingleRequests): SingleRequests {
  const instead =
    <T>(value: T) =>
    (error: unknown): T => {
      if (error instanceof ZooKeeperError && error.code === 'noAuth' && error.path !== paths.log) return value
      throw error
    }
  return {
    ...zk,
    get: (path) => zk.get(path).catch(instead(hiddenZnode)),
    children: (path) => zk.children(path).catch(instead([])),
  }
}

const hiddenZnode: ZNode = {
  data: Buffer.from(hiddenText),
  stat: { czxid: 0n, mzxid: 0n, pzxid: 0n, version: -1, cversion: 0, ephemeralOwner: 0n, ctime: 0, mtime: 0, childCount: 0 },
}

/** Empty if the znode does not exist. Rejects with ZooKeeperError. */
export async function childrenOf(zk: ZnodeReader, path: string): Promise<readonly string[]> {
  try {
    return await zk.children(path)
  } catch (error) {
    if (error instanceof ZooKeeperError && error.code === 'noNode') return []
    throw error
  }
}

/** Returns null if the znode does not exist. Rejects with ZooKeeperError. */
export async function getOrNull(zk: ZnodeReader, path: string): Promise<ZNode | null> {
  try {
    return await zk.get(path)
  } catch (error) {
    if (error instanceof ZooKeeperError && error.code === 'noNode') return null
    throw error
  }
}

export function textOf(node: ZNode): string {
  return node.data.toString('utf8')
}
