import { ancestorsOf, type FoundZnode } from '../znodes/differences.ts'
import { persistentPaths } from '../znodes/paths.ts'
import type { ControllerTerm } from './controller-term.ts'
import type { SingleRequests } from './retry.ts'
import { childrenOf, readZnodes } from './znode-load.ts'
import { isCompared, type ReadDepth } from './znode-watch.ts'

/**
 * Reads the suspected znodes, and updates the term's differences. Returns the paths that must be read again, because the controller itself
 * wrote them meanwhile. Rejects with ZooKeeperError.
 */
export async function compareZnodes(zk: SingleRequests, term: ControllerTerm, suspects: ReadonlyMap<string, ReadDepth>): Promise<string[]> {
  const written = term.trackWrites()
  try {
    const roots = await subtreesToRead(zk, term, suspects)
    const found = new Map<string, FoundZnode>()
    await readZnodes(zk, [...roots], (path, znode) => found.set(path, znode))
    const isCovered = (path: string): boolean => roots.has(path) || ancestorsOf(path).some((it) => roots.has(it))
    const known = [...[...roots].flatMap((root) => [root, ...term.expected.below(root)]), ...term.differences.paths().filter(isCovered)]
    for (const path of known) if (!found.has(path)) found.set(path, { text: null })
    // No watch covers the parents of the compared roots, and they can disappear only after their children.
    if ([...suspects.keys()].some((it) => !isCompared(it)) || persistentPaths.some((it) => found.get(it)?.text === null)) {
      const parents = persistentPaths.filter((it) => !isCompared(it))
      await Promise.all(parents.map(async (path) => found.set(path, { text: (await zk.exists(path)) === null ? null : '' })))
    }
    const again: string[] = []
    for (const [path, znode] of found) {
      if (written.has(path)) again.push(path)
      else term.differences.compare(term.expected, path, znode)
    }
    return again
  } finally {
    term.stopTrackingWrites()
  }
}

/** No root is below another. */
async function subtreesToRead(zk: SingleRequests, term: ControllerTerm, suspects: ReadonlyMap<string, ReadDepth>): Promise<Set<string>> {
  const roots = new Set<string>()
  for (const [path, depth] of suspects) {
    if (!isCompared(path)) continue
    const names = new Set(depth === 'subtree' ? [] : await childrenOf(zk, path))
    if (names.size === 0) roots.add(path)
    else {
      for (const name of term.expected.namesBelow(path)) if (!names.delete(name)) roots.add(`${path}/${name}`)
      for (const name of names) roots.add(`${path}/${name}`)
      for (const other of term.differences.paths()) if (ancestorsOf(other)[0] === path) roots.add(other)
    }
  }
  return new Set([...roots].filter((root) => !ancestorsOf(root).some((it) => roots.has(it))))
}
