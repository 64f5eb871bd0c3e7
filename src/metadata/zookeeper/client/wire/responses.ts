import { type JuteReader, JuteWriter, malformed } from './jute.ts'
import { type MultiResult, type OperationResult, readResult, readResults, typeOf, writeResult, writeResults } from './operations.ts'
import { readStat, type Stat, writeStat } from './records.ts'
import { type Request, xids } from './requests.ts'

/** org.apache.zookeeper.proto.ReplyHeader. `zxid` is the last transaction that the server had applied, and `error` is 0 on success. */
export interface ReplyHeader {
  readonly xid: number
  readonly zxid: bigint
  readonly error: number
}

export type Response =
  | OperationResult
  | { readonly op: 'get'; readonly data: Buffer; readonly stat: Stat }
  | { readonly op: 'exists'; readonly stat: Stat }
  | { readonly op: 'children'; readonly children: readonly string[]; readonly stat: Stat }
  | { readonly op: 'sync'; readonly path: string }
  | { readonly op: 'multi'; readonly results: readonly MultiResult[] }
  | { readonly op: 'sasl'; readonly token: Buffer }
  | { readonly op: 'auth' | 'setWatches' | 'addWatch' | 'closeSession' | 'ping' }

export type WatchEventType = 'created' | 'deleted' | 'changed' | 'childrenChanged'

export interface WatchEvent {
  readonly type: WatchEventType
  readonly path: string
}

/** In the order of Watcher.Event.EventType, from 1. */
const eventTypes: readonly WatchEventType[] = ['created', 'deleted', 'changed', 'childrenChanged']
/** Watcher.Event.KeeperState.SyncConnected, the state in every znode event. */
const syncConnected = 3

export function readReplyHeader(from: JuteReader): ReplyHeader {
  return { xid: from.int(), zxid: from.long(), error: from.int() }
}

/** Reads the body of a successful response. @throws ZooKeeperError (`marshallingError`) */
export function readResponse(request: Request, from: JuteReader): Response {
  switch (request.op) {
    case 'create':
    case 'set':
    case 'delete':
    case 'check':
      return readResult(typeOf(request), from)
    case 'get':
      return { op: 'get', data: from.buffer() ?? Buffer.alloc(0), stat: readStat(from) }
    case 'exists':
      return { op: 'exists', stat: readStat(from) }
    case 'children':
      return { op: 'children', children: from.vector(() => from.text()), stat: readStat(from) }
    case 'sync':
      return { op: 'sync', path: from.text() }
    case 'multi':
      return { op: 'multi', results: readResults(from) }
    case 'sasl':
      return { op: 'sasl', token: from.buffer() ?? Buffer.alloc(0) }
    default:
      return { op: request.op }
  }
}

/** Returns null for an event that is not a znode change, such as a session state or a removed watch. */
export function readEvent(from: JuteReader): WatchEvent | null {
  const type = eventTypes[from.int() - 1]
  from.int()
  const path = from.text()
  return type === undefined ? null : { type, path }
}

/** Encodes a server's response, including the size prefix. An error response has no body. */
export function writeResponse(header: ReplyHeader, response: Response | null): Buffer {
  const to = new JuteWriter().int(header.xid).long(header.zxid).int(header.error)
  switch (response?.op) {
    case 'create':
    case 'set':
    case 'delete':
    case 'check':
      writeResult(to, response)
      break
    case 'get':
      writeStat(to.buffer(response.data), response.stat)
      break
    case 'exists':
      writeStat(to, response.stat)
      break
    case 'children':
      to.vector(response.children, (name) => void to.text(name))
      writeStat(to, response.stat)
      break
    case 'sync':
      to.text(response.path)
      break
    case 'multi':
      writeResults(to, response.results)
      break
    case 'sasl':
      to.buffer(response.token)
      break
    default:
  }
  return to.frame()
}

export function writeEvent(event: WatchEvent): Buffer {
  const to = new JuteWriter().int(xids.event).long(-1n).int(0)
  return to
    .int(eventTypes.indexOf(event.type) + 1)
    .int(syncConnected)
    .text(event.path)
    .frame()
}

/** Narrows a response to the type that its request expects. @throws ZooKeeperError (`marshallingError`) for another type */
export function expectOp<Op extends Response['op']>(response: Response, op: Op): Extract<Response, { readonly op: Op }> {
  if (!isOf(response, op)) throw malformed()
  return response
}

function isOf<Op extends Response['op']>(response: Response, op: Op): response is Extract<Response, { readonly op: Op }> {
  return response.op === op
}
