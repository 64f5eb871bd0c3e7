import type { WatchEvent } from '../../metadata/zookeeper/client/wire/responses.ts'

interface Shown<T> {
  value: T
  /** No watch event has arrived since this value was read. */
  isClean: boolean
}

/**
 * Checks one session's reads against its recursive watch. A read that shows a change must be preceded by a watch event, and no read may
 * show an older state.
 */
export class SessionView {
  readonly problems: string[] = []
  private readonly nodes = new Map<string, Shown<bigint>>()
  private readonly lists = new Map<string, Shown<string>>()
  private readonly name: string

  constructor(name: string) {
    this.name = name
  }

  onEvent({ type, path }: WatchEvent): void {
    const node = this.nodes.get(path)
    if (node !== undefined && type !== 'childrenChanged') node.isClean = false
    const list = this.lists.get(type === 'childrenChanged' ? path : path.slice(0, path.lastIndexOf('/')))
    if (list !== undefined && type !== 'changed') list.isClean = false
  }

  onNode(path: string, mzxid: bigint): void {
    const shown = this.nodes.get(path)
    if (shown !== undefined && mzxid < shown.value) this.problems.push(`${this.name}: ${path} went back from ${shown.value} to ${mzxid}`)
    if (shown?.isClean === true && mzxid !== shown.value)
      this.problems.push(`${this.name}: ${path} changed to ${mzxid} without a watch event`)
    this.nodes.set(path, { value: mzxid, isClean: true })
  }

  onList(path: string, names: readonly string[]): void {
    const value = [...names].sort().join(' ')
    const shown = this.lists.get(path)
    if (shown?.isClean === true && value !== shown.value)
      this.problems.push(`${this.name}: the children of ${path} changed from [${shown.value}] to [${value}] without a watch event`)
    this.lists.set(path, { value, isClean: true })
  }
}
