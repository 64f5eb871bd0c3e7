import { parentOf } from '../../../base/parent-path.ts'
import type { Timestamp } from '../../../base/units.ts'
import { paths } from './paths.ts'
import { inWriteOrder, lastPartOf, type ZnodeChange, type ZnodeTree } from './znode-tree.ts'

/** A znode as it was found in ZooKeeper. */
export interface FoundZnode {
  /** Null if the znode is missing. */
  readonly text: string | null
  readonly version?: number
  readonly modifiedAt?: Timestamp
}

/** Stands for the content of a znode whose ZooKeeper ACL hides it. No reader can parse it. */
export const hiddenText = '(hidden by a ZooKeeper ACL)'

/**
 * The znodes whose content in ZooKeeper differs from the controller's tree, because another program wrote them. The controller plans its
 * changes against its own tree, and `rebase` turns them into changes that ZooKeeper accepts.
 */
export class ZnodeDifferences {
  private readonly found = new Map<string, FoundZnode>()

  get size(): number {
    return this.found.size
  }

  get(path: string): FoundZnode | undefined {
    return this.found.get(path)
  }

  paths(): readonly string[] {
    return [...this.found.keys()]
  }

  /** Records what ZooKeeper holds at `path`. Call it for parents first: a znode below a hidden one only seems to be missing. */
  compare(expected: ZnodeTree, path: string, found: FoundZnode): void {
    const isUnknown = found.text === null && ancestorsOf(path).some((it) => this.found.get(it)?.text === hiddenText)
    if (isUnknown || found.text === (expected.get(path) ?? null)) this.found.delete(path)
    else this.found.set(path, found)
  }

  /** The changes that make these znodes equal to the tree again. */
  restore(expected: ZnodeTree, restored: readonly string[]): readonly ZnodeChange[] {
    return this.rebase(
      expected,
      restored.map((path) => ({ path, text: expected.get(path) ?? null, previous: expected.get(path) ?? null })),
    )
  }

  /**
   * Adapts changes that `expected` already contains: creates missing parents, deletes foreign children, and overwrites foreign content if
   * it is still the version that was read. The differences at those paths end.
   */
  rebase(expected: ZnodeTree, changes: readonly ZnodeChange[]): readonly ZnodeChange[] {
    if (this.found.size === 0) return changes
    const all = new Map(changes.map((it) => [it.path, it]))
    const restore = (path: string): void => {
      if (this.found.has(path) && !all.has(path)) all.set(path, { path, text: expected.get(path) ?? null, previous: null })
    }
    for (const change of changes) for (const path of namesakesOf(change)) restore(path)
    const deleted = new Set<string>()
    for (const { path, text } of all.values()) {
      if (text === null) deleted.add(path)
      else for (const parent of ancestorsOf(path)) if (this.found.get(parent)?.text === null) restore(parent)
    }
    if (deleted.size > 0) for (const path of this.found.keys()) if (ancestorsOf(path).some((it) => deleted.has(it))) restore(path)
    return inWriteOrder([...all.values()].map((it) => this.overwrite(it)).filter((it) => it.text !== it.previous))
  }

  private overwrite(change: ZnodeChange): ZnodeChange {
    const found = this.found.get(change.path)
    this.found.delete(change.path)
    return found === undefined ? change : { ...change, previous: found.text, version: found.version }
  }
}

/** A request that names a topic must not outlive its creation or deletion, because it would then apply to another topic of that name. */
function namesakesOf({ path, text, previous }: ZnodeChange): readonly string[] {
  if ((text === null) === (previous === null) || parentOf(path) !== paths.topics) return []
  return [paths.topicConfigs, paths.deleteTopics].map((root) => `${root}/${lastPartOf(path)}`)
}

/** Nearest first, without `/`. */
export function ancestorsOf(path: string): readonly string[] {
  const ancestors: string[] = []
  for (let parent = parentOf(path); parent !== '/'; parent = parentOf(parent)) ancestors.push(parent)
  return ancestors
}
