import { imageRoots, paths, persistentPaths } from '../znodes/paths.ts'
import { journalledIn, type StoredLog, storedLogIn } from '../znodes/stored-log.ts'
import { type ZnodeChange, ZnodeTree } from '../znodes/znode-tree.ts'
import { type ZNode, type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'

/** The client methods that loading needs. */
export type ZnodeReader = Pick<ZooKeeper, 'get' | 'children' | 'sync'>

/** The maximum number of concurrent reads. */
const readsMax = 512

export interface LoadedZnodes {
  /** The znodes, with the journal's changes applied. */
  readonly tree: ZnodeTree
  readonly stored: StoredLog
  /** The version of `/odradek/log`. */
  readonly logVersion: number
  /** The journal's changes, which may not have been written to their znodes yet. */
  readonly redo: readonly ZnodeChange[]
  /** The paths of all journal znodes, including leftovers. */
  readonly journal: readonly string[]
}

/**
 * Loads the metadata. The reads are consistent only without concurrent writers, so the caller must be the elected controller, or the
 * cluster must be stopped. Rejects with ZooKeeperError, or with ZnodeError if the znodes are malformed.
 */
export async function loadZnodes(zk: ZnodeReader): Promise<LoadedZnodes> {
  await zk.sync(paths.log)
  const log = await zk.get(paths.log)
  const stored = storedLogIn(textOf(log))
  const tree = await readBelow(zk, imageRoots)
  // Add the empty parent znodes that were not read.
  for (const path of persistentPaths) if (!tree.has(path)) tree.put(path, '')
  const pieces = await readBelow(zk, [paths.journal])
  const journal = pieces.namesBelow(paths.journal).map((name) => `${paths.journal}/${name}`)
  const redo = journal
    .slice(0, stored.journal)
    .flatMap((path) => journalledIn(path, pieces.get(path) ?? '').map((it) => ({ ...it, previous: tree.get(it.path) ?? null })))
  tree.applyChanges(redo)
  return { tree, stored, logVersion: log.stat.version, redo: redo.filter((it) => it.text !== null || it.previous !== null), journal }
}

/** Reads these znodes and all their descendants. Skips missing znodes. */
export async function readBelow(zk: ZnodeReader, roots: readonly string[]): Promise<ZnodeTree> {
  const tree = new ZnodeTree()
  let frontier = [...roots]
  while (frontier.length > 0) {
    const now = frontier.slice(0, readsMax)
    const next = frontier.slice(readsMax)
    const found = await Promise.all(now.map((path) => readOne(zk, path)))
    for (const it of found) {
      if (it === null) continue
      tree.put(it.path, it.text)
      for (const name of it.names) next.push(`${it.path}/${name}`)
    }
    frontier = next
  }
  return tree
}

async function readOne(zk: ZnodeReader, path: string) {
  const node = await getOrNull(zk, path)
  if (node === null) return null
  const names = node.stat.childCount === 0 ? [] : await zk.children(path)
  return { path, text: textOf(node), names }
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
