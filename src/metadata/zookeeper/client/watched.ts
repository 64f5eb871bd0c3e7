import { parentOf } from '../../../base/parent-path.ts'
import type { Response, WatchEvent } from './wire/responses.ts'
import type { Request, WatchesToSet } from './wire/requests.ts'

/**
 * Bytes of paths per SetWatches request. A server closes the connection on a request above its `jute.maxbuffer`, which the client does not
 * know.
 */
const pathBytesMax = 1024

/**
 * Tracks the watches to restore on a new connection.
 *
 * A server reports missed changes for standard watches, but only re-arms persistent recursive ones. So every znode under a persistent watch
 * that this session has read or received an event for is also restored as a standard watch. For those, the server compares the last seen
 * zxid and sends the missed events. The extra watches cause no duplicates, because a server sends one event per change and connection.
 *
 * A missed change goes unreported only for a znode that the session has never seen, under a parent whose children it has never listed.
 */
export class Watched {
  private readonly roots = new Set<string>()
  private readonly data = new Set<string>()
  private readonly exist = new Set<string>()
  private readonly child = new Set<string>()

  onResponse(request: Request, response: Response): void {
    if (request.op === 'addWatch' && request.isRestored !== false) this.roots.add(request.path)
    else if (response.op === 'get' || response.op === 'exists') this.onExists(request)
    else if (response.op === 'children') {
      this.onExists(request)
      if ('path' in request && this.covers(request.path)) this.child.add(request.path)
    }
  }

  private onExists(request: Request): void {
    if (!('path' in request) || !this.covers(request.path)) return
    this.exist.delete(request.path)
    this.data.add(request.path)
  }

  /** Called when a request fails with `noNode`. */
  onMissing(request: Request): void {
    if (request.op !== 'get' && request.op !== 'exists' && request.op !== 'children') return
    this.forget(request.path)
    if (this.covers(request.path)) this.exist.add(request.path)
  }

  onEvent({ type, path }: WatchEvent): void {
    if (!this.covers(path)) return
    if (type === 'deleted') this.forget(path)
    else {
      this.exist.delete(path)
      this.data.add(path)
    }
    if (type === 'childrenChanged') this.child.add(path)
    if (type === 'created' || type === 'deleted') this.watchParent(path, type)
  }

  /** A child watch on the parent reports creations and deletions. */
  private watchParent(path: string, type: 'created' | 'deleted'): void {
    const parent = parentOf(path)
    if (path !== '/' && this.covers(parent)) this.child.add(parent)
    else if (type === 'deleted') this.exist.add(path)
  }

  private forget(path: string): void {
    this.data.delete(path)
    this.child.delete(path)
  }

  private covers(path: string): boolean {
    for (const root of this.roots) if (isAtOrBelow(path, root)) return true
    return false
  }

  /** The SetWatches requests that restore all watches, split by size. Empty if nothing is watched. */
  toSet(relativeZxid: bigint): readonly WatchesToSet[] {
    if (this.roots.size === 0) return []
    for (const root of this.roots) if (!this.exist.has(root)) this.child.add(root)
    for (const root of this.roots) if (!this.exist.has(root)) this.data.add(root)
    const none: WatchesToSet = { relativeZxid, data: [], exist: [], child: [], persistent: [], persistentRecursive: [] }
    return [
      ...splitBySize(this.data).map((data) => ({ ...none, data })),
      ...splitBySize(this.exist).map((exist) => ({ ...none, exist })),
      ...splitBySize(this.child).map((child) => ({ ...none, child })),
      // Persistent watches go last, because 3.8 servers keep only the most recently set kind of watch for a path.
      ...splitBySize(this.roots).map((persistentRecursive) => ({ ...none, persistentRecursive })),
    ]
  }
}

function isAtOrBelow(path: string, root: string): boolean {
  return path === root || root === '/' || path.startsWith(`${root}/`)
}

function splitBySize(paths: ReadonlySet<string>): string[][] {
  const pieces: string[][] = []
  let piece: string[] = []
  let bytes = 0
  for (const path of paths) {
    const cost = Buffer.byteLength(path) + 4
    if (bytes > 0 && bytes + cost > pathBytesMax) {
      pieces.push(piece)
      piece = []
      bytes = 0
    }
    piece.push(path)
    bytes += cost
  }
  return piece.length === 0 ? pieces : [...pieces, piece]
}
