import { parentOf } from '../../../base/parent-path.ts'
import { hashOf } from './checksum.ts'

/** A znode's path and content. The content is '' for a znode that is only a parent. */
export type Znode = readonly [path: string, text: string]

/** A znode's new content, or null to delete it. */
export interface ZnodeChange {
  readonly path: string
  readonly text: string | null
  /** The text before the change; null if the znode did not exist. */
  readonly previous: string | null
  /** The version that the znode must still have. Set if another program wrote `previous`, so that its next write is not lost. */
  readonly version?: number | undefined
}

/** The order that ZooKeeper requires: deletes from the leaves up, creates from the root down. */
export function inWriteOrder(changes: readonly ZnodeChange[]): readonly ZnodeChange[] {
  const deletes = changes.filter((it) => it.text === null).sort((a, b) => (a.path < b.path ? 1 : -1))
  const puts = changes.filter((it) => it.text !== null).sort((a, b) => (a.path < b.path ? -1 : 1))
  return [...deletes, ...puts]
}

/** The changes that restore the previous state, in an order that ZooKeeper accepts. Deletes come first, because they free quota. */
export function inverseOf(changes: readonly ZnodeChange[]): readonly ZnodeChange[] {
  const inverse = changes.map(({ path, text, previous }) => ({ path, text: previous, previous: text })).reverse()
  return [...inverse.filter((it) => it.text === null), ...inverse.filter((it) => it.text !== null)]
}

export function lastPartOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** An in-memory tree of znodes. A child may exist before its parent, so znodes can be added in any order. */
export class ZnodeTree {
  private readonly texts = new Map<string, string>()
  private readonly children = new Map<string, Set<string>>()
  private hashes = 0

  constructor(znodes: Iterable<Znode> = []) {
    for (const [path, text] of znodes) this.put(path, text)
  }

  get(path: string): string | undefined {
    return this.texts.get(path)
  }

  has(path: string): boolean {
    return this.texts.has(path)
  }

  get size(): number {
    return this.texts.size
  }

  /** Covers all paths and texts, and does not depend on the order of the changes. */
  get checksum(): number {
    return this.hashes >>> 0
  }

  private toggleHash(path: string, text: string | undefined): void {
    if (text !== undefined) this.hashes ^= hashOf(text, hashOf(path))
  }

  entries(): Iterable<Znode> {
    return this.texts.entries()
  }

  /** The sorted names of the direct children. */
  namesBelow(path: string): readonly string[] {
    return [...(this.children.get(path) ?? [])].sort()
  }

  countBelow(path: string): number {
    return this.children.get(path)?.size ?? 0
  }

  /** The paths of all descendants. */
  *below(path: string): Iterable<string> {
    for (const name of this.children.get(path) ?? []) {
      const child = `${path}/${name}`
      yield child
      yield* this.below(child)
    }
  }

  put(path: string, text: string): void {
    this.toggleHash(path, this.texts.get(path))
    this.toggleHash(path, text)
    this.texts.set(path, text)
    const parent = parentOf(path)
    const siblings = this.children.get(parent)
    if (siblings === undefined) this.children.set(parent, new Set([lastPartOf(path)]))
    else siblings.add(lastPartOf(path))
  }

  remove(path: string): void {
    this.toggleHash(path, this.texts.get(path))
    this.texts.delete(path)
    const parent = parentOf(path)
    const siblings = this.children.get(parent)
    siblings?.delete(lastPartOf(path))
    if (siblings?.size === 0) this.children.delete(parent)
  }

  applyChanges(changes: Iterable<{ readonly path: string; readonly text: string | null }>): void {
    for (const { path, text } of changes) {
      if (text === null) this.remove(path)
      else this.put(path, text)
    }
  }
}

/** Collects changes, then adds missing parents and orders them. */
export class ZnodePlan {
  private readonly tree: ZnodeTree
  private readonly wanted = new Map<string, string | null>()

  constructor(tree: ZnodeTree) {
    this.tree = tree
  }

  put(path: string, text: string): void {
    this.wanted.set(path, text)
  }

  remove(path: string): void {
    this.wanted.set(path, null)
  }

  /** Removes `path` and its descendants. A later `put` overrides the removal. */
  removeAll(path: string): void {
    for (const each of this.tree.below(path)) this.remove(each)
    this.remove(path)
  }

  /** Replaces all descendants of `root` with these znodes. */
  replaceBelow(root: string, znodes: Iterable<Znode>): void {
    for (const each of this.tree.below(root)) this.remove(each)
    for (const [path, text] of znodes) this.put(path, text)
  }

  /** Applies the changes to the tree, and returns them in order. */
  finish(): readonly ZnodeChange[] {
    for (const [path, text] of [...this.wanted]) if (text !== null) this.addParents(path)
    const changes = [...this.wanted]
      .filter(([path, text]) => this.tree.get(path) !== (text ?? undefined))
      .map(([path, text]) => ({ path, text, previous: this.tree.get(path) ?? null }))
    const ordered = inWriteOrder(changes)
    this.tree.applyChanges(ordered)
    return ordered
  }

  private addParents(path: string): void {
    for (let parent = parentOf(path); parent !== '/'; parent = parentOf(parent)) {
      const wanted = this.wanted.get(parent)
      if (typeof wanted === 'string' || (wanted === undefined && this.tree.has(parent))) return
      this.wanted.set(parent, '')
    }
  }
}
