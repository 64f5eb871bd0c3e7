// Counts the bytes that a plan copies to each broker against its free disk space.
// Replicas that leave a broker earn no credit, so the moves fit in any order. A broker that reports no disk space has no limit.
import type { NodeId } from '../../../base/units.ts'
import { type DiskSpace, hasSpaceFor } from './placement-rules.ts'

export class SpaceBudget {
  private readonly spaces: ReadonlyMap<NodeId, DiskSpace | undefined>
  private readonly incoming = new Map<NodeId, number>()
  /** False if every disk is nearly full, as when all brokers share a developer's machine. */
  private readonly keepsReserve: boolean

  constructor(targets: readonly { readonly id: NodeId; readonly space?: DiskSpace | undefined }[]) {
    this.spaces = new Map(targets.map((it) => [it.id, it.space]))
    this.keepsReserve = targets.some(({ space }) => space === undefined || hasSpaceFor(space, 0))
  }

  add(id: NodeId, bytes: number): void {
    this.incoming.set(id, (this.incoming.get(id) ?? 0) + bytes)
  }

  /** Whether the broker keeps its reserve of free space with `bytes` more. */
  fits(id: NodeId, bytes: number): boolean {
    if (!this.keepsReserve) return this.fitsIfRequired(id, bytes)
    const space = this.spaces.get(id)
    return space === undefined || hasSpaceFor(space, (this.incoming.get(id) ?? 0) + bytes)
  }

  /** Replicas that have no other place may use the reserve, up to half of the free space. */
  fitsIfRequired(id: NodeId, bytes: number): boolean {
    const space = this.spaces.get(id)
    const total = (this.incoming.get(id) ?? 0) + bytes
    return space === undefined || hasSpaceFor(space, total) || total < space.freeBytes / 2
  }
}
