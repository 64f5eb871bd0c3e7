// A TCP proxy that injects network faults into one link, between any client and one target address.
//
// Each direction of each connection is a queue of chunks with release times. As in TCP, the bytes of one connection stay in order. These
// settings can change at run time:
//   delayMs, jitterMs    delays every chunk; different connections can overtake each other
//   spreadMs             gives each new connection its own random delay, which reorders data across connections
//   bytesPerSecond       limits the bandwidth
//   pieceBytes, pieceMs  delivers data in small pieces with a pause between them
//   isBlocked            holds all data, including FIN and RST, and delivers it afterwards like a retransmission. As in TCP, the opposite
//                        direction soon stalls for lack of acknowledgements, and new connections cannot be established. With `isAcked`,
//                        both keep working, as behind a middlebox that acknowledges data without delivering it
//   resetAfterBytes      resets a connection after this many bytes in this direction, even in the middle of a message
//   windowBytes          the bytes in flight before backpressure applies
// Other faults: `reset()` sends RST to both ends of all connections. `freeze()` silently stalls existing connections. `halfOpen()` closes
// the target's end without notifying the client. `isClosedToNew` accepts connections but does not connect them to the target.
//
// The proxy listens only while its target listens, so that a dead process still refuses connections.
import { createConnection, createServer } from 'node:net'

const probeIntervalMs = 10
const dialTimeoutMs = 2000
/** After this time without an acknowledgement, TCP retransmits (Linux: at least 200 ms) and sends no new data. */
const ackTimeoutMs = 250

/**
 * The traffic shaping of one direction.
 * @typedef {{ delayMs: number, jitterMs: number, spreadMs: number, bytesPerSecond: number, pieceBytes: number, pieceMs: number, isBlocked: boolean, isAcked: boolean, resetAfterBytes: number, windowBytes: number }} Shape
 */

/** @type {Readonly<Shape>} */
export const clear = Object.freeze({
  delayMs: 0,
  jitterMs: 0,
  spreadMs: 0,
  bytesPerSecond: Infinity,
  pieceBytes: Infinity,
  pieceMs: 0,
  isBlocked: false,
  isAcked: false,
  resetAfterBytes: Infinity,
  windowBytes: 262_144,
})

/** A seeded random number generator (mulberry32). @param {number} seed @returns {() => number} values in [0, 1) */
export function seededRandom(seed) {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)) ^ mixed
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296
  }
}

/**
 * Sends RST. A socket that is already shutting down cannot be reset (uv_tcp_close_reset), so it is closed instead.
 * @param {import('node:net').Socket | undefined} socket
 */
function resetSocket(socket) {
  if (socket === undefined || socket.destroyed) return
  if (socket.writableEnded) socket.destroy()
  else socket.resetAndDestroy()
}

/** One direction of one connection. */
class Flow {
  /**
   * @param {import('node:net').Socket} from
   * @param {import('node:net').Socket} to
   * @param {{ shape: Shape, back: Shape, random: () => number, isFrozen: () => boolean, onReset: () => void, onPassed: (bytes: number) => void }} link
   */
  constructor(from, to, link) {
    this.from = from
    this.to = to
    this.link = link
    /** @type {{ due: number, bytes: Buffer | 'end' | 'reset' }[]} */
    this.queue = []
    this.held = 0
    this.passed = 0
    this.lastDue = 0
    /** The time of the first byte that could not be acknowledged because the opposite direction is blocked. @type {number | undefined} */
    this.unackedSince = undefined
    this.ownDelayMs = link.shape.spreadMs * link.random()
    /** @type {NodeJS.Timeout | undefined} */
    this.timer = undefined
    this.isWaitingForDrain = false
    from.on('data', (chunk) => this.take(chunk))
    from.on('end', () => this.push('end', 0))
    from.on('error', () => this.push('reset', 0))
    to.on('drain', () => {
      this.isWaitingForDrain = false
      this.pump()
    })
  }

  /** @param {Buffer} chunk */
  take(chunk) {
    const { pieceBytes, pieceMs, bytesPerSecond } = this.link.shape
    for (let at = 0; at < chunk.length; at += pieceBytes) {
      const piece = chunk.subarray(at, Math.min(chunk.length, at + pieceBytes))
      this.push(piece, (piece.length / bytesPerSecond) * 1000 + pieceMs)
    }
    if (this.held >= this.link.shape.windowBytes) this.from.pause()
  }

  /** @param {Buffer | 'end' | 'reset'} bytes @param {number} transmitMs the transmission time */
  push(bytes, transmitMs) {
    const { delayMs, jitterMs } = this.link.shape
    const now = performance.now()
    const due = Math.max(now + delayMs + this.ownDelayMs + jitterMs * this.link.random(), this.lastDue) + transmitMs
    this.lastDue = due
    this.queue.push({ due, bytes })
    if (typeof bytes !== 'string') this.held += bytes.length
    this.pump()
  }

  isOpen() {
    const { shape, back, isFrozen } = this.link
    if (!back.isBlocked || back.isAcked) this.unackedSince = undefined
    const waited = performance.now() - (this.unackedSince ?? Infinity)
    return !shape.isBlocked && !isFrozen() && !(waited > ackTimeoutMs)
  }

  /** Forwards the chunks that are due, and sets a timer for the next one. */
  pump() {
    clearTimeout(this.timer)
    this.timer = undefined
    while (!this.isWaitingForDrain && this.isOpen()) {
      const next = this.queue[0]
      if (next === undefined) break
      const wait = next.due - performance.now()
      if (wait > 0.5) {
        this.timer = setTimeout(() => this.pump(), wait)
        break
      }
      this.queue.shift()
      this.pass(next.bytes)
    }
    if (this.held < this.link.shape.windowBytes && this.from.isPaused()) this.from.resume()
  }

  /** @param {Buffer | 'end' | 'reset'} bytes */
  pass(bytes) {
    if (this.to.destroyed) return
    if (bytes === 'end') this.to.end()
    else if (bytes === 'reset') resetSocket(this.to)
    else {
      this.held -= bytes.length
      if (this.link.back.isBlocked && !this.link.back.isAcked) this.unackedSince ??= performance.now()
      const remaining = this.link.shape.resetAfterBytes - this.passed
      this.passed += bytes.length
      this.link.onPassed(Math.min(bytes.length, Math.max(0, remaining)))
      if (bytes.length > remaining) {
        if (remaining > 0) this.to.write(bytes.subarray(0, remaining))
        // Let the receiver read the data before the RST arrives: libuv reports a normal end of stream if it sees both at once. A timer
        // alone could fire before this process polls again
        setTimeout(() => setImmediate(this.link.onReset), 1)
      } else this.isWaitingForDrain = !this.to.write(bytes)
    }
  }

  stop() {
    clearTimeout(this.timer)
    this.queue.length = 0
  }
}

export class FaultyProxy {
  /** @param {{ name: string, port: number, targetPort: number, seed?: number }} options both ends on 127.0.0.1 */
  constructor({ name, port, targetPort, seed = 1 }) {
    this.name = name
    this.port = port
    this.targetPort = targetPort
    this.random = seededRandom(seed)
    /** `forward` is from the client to the target. @type {{ forward: Shape, backward: Shape }} */
    this.shapes = { forward: { ...clear }, backward: { ...clear } }
    /** If set, new connections are accepted but not connected to the target. */
    this.isClosedToNew = false
    this.passedBytes = { forward: 0, backward: 0 }
    this.accepted = 0
    /** @type {Set<Connection>} */
    this.connections = new Set()
    /** @type {import('node:net').Server | undefined} */
    this.server = undefined
    this.isStopped = true
    /** @type {NodeJS.Timeout | undefined} */
    this.probeTimer = undefined
  }

  /** Listens as soon as the target does. */
  start() {
    this.isStopped = false
    this.probeTarget()
  }

  /** Whether a new connection can reach the target now. */
  get canConnect() {
    const isDown = (/** @type {Shape} */ { isBlocked, isAcked }) => isBlocked && !isAcked
    return !this.isClosedToNew && !isDown(this.shapes.forward) && !isDown(this.shapes.backward)
  }

  get isListening() {
    return this.server !== undefined
  }

  /** Probes the target, and listens only if the target does. */
  probeTarget() {
    if (this.isStopped) return
    clearTimeout(this.probeTimer)
    this.probeTimer = undefined
    const probe = createConnection({ host: '127.0.0.1', port: this.targetPort })
    probe.setTimeout(dialTimeoutMs, () => probe.destroy())
    probe.once('connect', () => {
      probe.destroy()
      this.open()
    })
    probe.once('error', () => this.onRefused())
  }

  onRefused() {
    const { server } = this
    this.server = undefined
    server?.close()
    if (!this.isStopped) this.probeTimer ??= setTimeout(() => this.probeTarget(), probeIntervalMs)
  }

  open() {
    if (this.isStopped || this.server !== undefined) return
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => this.accept(near))
    this.server = server
    server.on('error', () => this.onRefused())
    server.listen(this.port, '127.0.0.1')
  }

  /** @param {import('node:net').Socket} near */
  accept(near) {
    this.accepted += 1
    this.connections.add(new Connection(this, near))
  }

  /**
   * Shapes one or both directions of existing and future connections.
   * @param {'forward' | 'backward' | 'both'} direction
   * @param {Partial<Shape>} shape
   */
  shape(direction, shape) {
    for (const one of /** @type {const} */ (['forward', 'backward'])) {
      if (direction === one || direction === 'both') Object.assign(this.shapes[one], shape)
    }
    for (const connection of this.connections) connection.onShaped()
  }

  /** Sends RST to both ends of every connection. */
  reset() {
    for (const connection of this.connections) connection.reset()
  }

  /** Silently stalls existing connections in both directions, until `clear()`. */
  freeze() {
    for (const connection of this.connections) {
      connection.isFrozen = true
      connection.pump()
    }
  }

  /** Closes the target's end of existing connections without notifying the client. */
  halfOpen() {
    for (const connection of this.connections) connection.loseTarget()
  }

  /** Removes all faults and delivers the held data. */
  clear() {
    this.isClosedToNew = false
    Object.assign(this.shapes.forward, clear)
    Object.assign(this.shapes.backward, clear)
    for (const connection of this.connections) connection.thaw()
  }

  stop() {
    this.isStopped = true
    clearTimeout(this.probeTimer)
    this.server?.close()
    this.server = undefined
    for (const connection of this.connections) connection.destroy()
  }
}

class Connection {
  /** @param {FaultyProxy} proxy @param {import('node:net').Socket} near */
  constructor(proxy, near) {
    this.proxy = proxy
    this.near = near
    this.isFrozen = false
    this.isLost = false
    /** @type {import('node:net').Socket | undefined} */
    this.far = undefined
    /** @type {Flow[]} */
    this.flows = []
    near.on('error', () => {})
    near.once('close', () => this.onClosed())
    near.pause()
    this.dial()
  }

  dial() {
    const { proxy, near } = this
    if (!proxy.canConnect) return
    const far = createConnection({ host: '127.0.0.1', port: proxy.targetPort, allowHalfOpen: true, noDelay: true })
    this.far = far
    far.on('error', (error) => {
      if ('code' in error && error.code === 'ECONNREFUSED') {
        proxy.onRefused()
        resetSocket(near)
      }
    })
    far.once('close', () => {
      this.onClosed()
      proxy.probeTarget()
    })
    far.once('end', () => proxy.probeTarget())
    const link = (/** @type {'forward' | 'backward'} */ direction) => ({
      shape: proxy.shapes[direction],
      back: proxy.shapes[direction === 'forward' ? 'backward' : 'forward'],
      random: proxy.random,
      isFrozen: () => this.isFrozen,
      onReset: () => this.reset(),
      onPassed: (bytes) => (proxy.passedBytes[direction] += bytes),
    })
    far.once('connect', () => {
      this.flows = [new Flow(near, far, link('forward')), new Flow(far, near, link('backward'))]
      near.resume()
    })
  }

  pump() {
    for (const flow of this.flows) flow.pump()
  }

  /** Retries a connection that was blocked, as a client retransmits its SYN. */
  onShaped() {
    if (this.far === undefined && !this.near.destroyed && this.proxy.canConnect) this.dial()
    this.pump()
  }

  reset() {
    resetSocket(this.near)
    resetSocket(this.far)
  }

  loseTarget() {
    this.isFrozen = true
    this.isLost = true
    resetSocket(this.far)
  }

  /** A real client would notice a half-open connection on its next write; here it is reset immediately. */
  thaw() {
    this.isFrozen = false
    if (this.isLost) resetSocket(this.near)
    else this.onShaped()
  }

  /** Cleans up once both ends are closed. Until then, the open end still receives the queued data and the close. */
  onClosed() {
    if (!this.near.destroyed || (this.far !== undefined && !this.far.destroyed)) return
    for (const flow of this.flows) flow.stop()
    this.proxy.connections.delete(this)
  }

  destroy() {
    this.near.destroy()
    this.far?.destroy()
  }
}
