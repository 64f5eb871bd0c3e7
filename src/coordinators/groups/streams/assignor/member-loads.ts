import { Heap } from '../../../../base/heap.ts'

/** A group member, which is one stream thread. */
export interface Member {
  readonly id: string
  readonly process: Process
  /** Active and standby tasks. Only `MemberLoads.add` changes it. */
  load: number
}

/** One application instance. Its members share a state directory, so it can hold only one copy of a task. */
export interface Process {
  readonly rank: number
  size: number
  load: number
  readonly members: Heap<MemberEntry>
  /** The current entry in the heap of processes. Its other entries there are stale. */
  entry: ProcessEntry | null
}

/** Stale once the member's load differs. */
interface MemberEntry {
  readonly member: Member
  readonly load: number
}

interface ProcessEntry extends MemberEntry {
  readonly averageLoad: number
}

/** Finds the member with the fewest tasks. Ties go to the process with the lowest average load, and then by id. */
export class MemberLoads {
  /** Sorted by id. */
  readonly members: readonly Member[]
  readonly processCount: number
  private readonly heap = new Heap<ProcessEntry>(
    (a, b) => a.load - b.load || a.averageLoad - b.averageLoad || a.member.process.rank - b.member.process.rank,
  )
  private readonly changed = new Set<Process>()

  constructor(members: ReadonlyMap<string, { readonly processId: string }>) {
    const processes = new Map<string, Process>()
    this.members = [...members]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([id, { processId }]) => {
        const process = processes.get(processId) ?? { rank: processes.size, size: 0, load: 0, members: new Heap(byLoad), entry: null }
        processes.set(processId, process)
        process.size++
        return { id, process, load: 0 }
      })
    this.processCount = processes.size
    for (const member of this.members) this.add(member, 0)
  }

  add(member: Member, tasks: number): void {
    member.load += tasks
    member.process.load += tasks
    member.process.members.push({ member, load: member.load })
    this.changed.add(member.process)
  }

  /** Null if every process is excluded. */
  leastLoaded(isExcluded: (process: Process) => boolean = () => false): Member | null {
    for (const process of this.changed) this.refresh(process)
    this.changed.clear()
    const skipped: ProcessEntry[] = []
    let top = this.heap.peek()
    for (; top !== undefined; top = this.heap.peek()) {
      if (top.member.process.entry === top) {
        if (!isExcluded(top.member.process)) break
        skipped.push(top)
      }
      this.heap.pop()
    }
    for (const entry of skipped) this.heap.push(entry)
    return top?.member ?? null
  }

  private refresh(process: Process): void {
    for (let top = process.members.peek(); top !== undefined; top = process.members.peek()) {
      if (top.load === top.member.load) {
        process.entry = { member: top.member, load: top.load, averageLoad: process.load / process.size }
        this.heap.push(process.entry)
        return
      }
      process.members.pop()
    }
  }
}

function byLoad(a: MemberEntry, b: MemberEntry): number {
  return a.load - b.load || (a.member.id < b.member.id ? -1 : a.member.id > b.member.id ? 1 : 0)
}
