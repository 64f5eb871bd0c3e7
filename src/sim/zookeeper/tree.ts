import { assert } from '../../base/assert.ts'
import { parentOf } from '../../base/parent-path.ts'
import type { Timestamp } from '../../base/units.ts'
import type { WatchEvent } from '../../metadata/zookeeper/client/wire/responses.ts'
import type { Acl, Stat } from '../../metadata/zookeeper/client/wire/records.ts'

/** An immutable znode, without its children. */
export interface DataNode {
  readonly data: Buffer
  readonly acl: readonly Acl[]
  readonly owner: bigint
  readonly czxid: bigint
  readonly mzxid: bigint
  readonly pzxid: bigint
  readonly ctime: Timestamp
  readonly mtime: Timestamp
  readonly version: number
  /** The number of children ever created, which is also the next sequence number (the cversion in org.apache.zookeeper.server.DataNode). */
  readonly childrenCreated: number
}

/** One change that a transaction applies to a tree. */
export type Effect =
  | { readonly type: 'create'; readonly path: string; readonly data: Buffer; readonly acl: readonly Acl[]; readonly owner: bigint }
  | { readonly type: 'set'; readonly path: string; readonly data: Buffer }
  | { readonly type: 'delete'; readonly path: string }

/** A watch event. Only clients that may read the znode under this ACL receive it (since CVE-2024-23944). */
export interface WatchNotification {
  readonly event: WatchEvent
  readonly acl: readonly Acl[]
}

interface Change {
  readonly path: string
  readonly before: DataNode | undefined
}

const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

/** The znodes of one server (org.apache.zookeeper.server.DataTree). */
export class Tree {
  private readonly leaves = new Map<string, DataNode>()
  private readonly names = new Map<string, Set<string>>()
  private readonly owned = new Map<bigint, Set<string>>()
  private journal: Change[] | null = null

  constructor(rootAcl: readonly Acl[]) {
    const times = { czxid: 0n, mzxid: 0n, pzxid: 0n, ctime: 0, mtime: 0 }
    this.leaves.set('/', { data: Buffer.alloc(0), acl: rootAcl, owner: 0n, version: 0, childrenCreated: 0, ...times })
    this.names.set('/', new Set())
  }

  get(path: string): DataNode | undefined {
    return this.leaves.get(path)
  }

  childrenOf(path: string): readonly string[] {
    return [...(this.names.get(path) ?? [])]
  }

  ephemeralsOf(session: bigint): readonly string[] {
    return [...(this.owned.get(session) ?? [])].sort()
  }

  paths(): readonly string[] {
    return [...this.leaves.keys()].sort()
  }

  statOf(path: string): Stat {
    const leaf = this.leaves.get(path)
    assert(leaf !== undefined, `znode ${path} does not exist`)
    const childCount = this.names.get(path)?.size ?? 0
    const { czxid, mzxid, pzxid, ctime, mtime, version, owner, childrenCreated } = leaf
    const counts = { cversion: childrenCreated * 2 - childCount, aversion: 0, dataLength: leaf.data.length, childCount }
    return { czxid, mzxid, pzxid, ctime, mtime, version, ephemeralOwner: owner, ...counts }
  }

  /** Applies a validated change. Returns its watch events in delivery order. */
  apply(effect: Effect, zxid: bigint, time: Timestamp): readonly WatchNotification[] {
    const { path } = effect
    if (effect.type === 'set') {
      const leaf = this.leafAt(path)
      this.put(path, { ...leaf, data: effect.data, mzxid: zxid, mtime: time, version: leaf.version + 1 })
      return [{ event: { type: 'changed', path }, acl: leaf.acl }]
    }
    const parent = parentOf(path)
    const parentNode = this.leafAt(parent)
    const acl = effect.type === 'create' ? effect.acl : this.leafAt(path).acl
    if (effect.type === 'create') {
      const { data, owner } = effect
      this.put(path, { data, acl, owner, czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time, version: 0, childrenCreated: 0 })
    } else this.put(path, undefined)
    this.put(parent, { ...parentNode, pzxid: zxid, childrenCreated: parentNode.childrenCreated + (effect.type === 'create' ? 1 : 0) })
    return [
      { event: { type: effect.type === 'create' ? 'created' : 'deleted', path }, acl },
      { event: { type: 'childrenChanged', path: parent }, acl: parentNode.acl },
    ]
  }

  /** Keeps the changes of `run` if it returns true, and rolls them back otherwise. */
  attempt(run: () => boolean): void {
    const journal: Change[] = []
    this.journal = journal
    const keeps = run()
    this.journal = null
    if (!keeps) for (const { path, before } of journal.reverse()) this.put(path, before)
  }

  private leafAt(path: string): DataNode {
    const leaf = this.leaves.get(path)
    assert(leaf !== undefined, `a transaction refers to the missing znode ${path}`)
    return leaf
  }

  private put(path: string, leaf: DataNode | undefined): void {
    const before = this.leaves.get(path)
    this.journal?.push({ path, before })
    if (leaf === undefined) this.leaves.delete(path)
    else this.leaves.set(path, leaf)
    if (before === undefined && leaf !== undefined) this.onCreated(path, leaf)
    if (before !== undefined && leaf === undefined) this.onDeleted(path, before)
  }

  private onCreated(path: string, { owner }: DataNode): void {
    this.names.set(path, new Set())
    this.names.get(parentOf(path))?.add(nameOf(path))
    if (owner === 0n) return
    const owned = this.owned.get(owner) ?? new Set()
    this.owned.set(owner, owned.add(path))
  }

  private onDeleted(path: string, { owner }: DataNode): void {
    this.names.delete(path)
    this.names.get(parentOf(path))?.delete(nameOf(path))
    this.owned.get(owner)?.delete(path)
  }
}
