// A raw Kafka client over one socket, built on the project's own schemas. The harness uses it to query clusters, and tests use it to send
// requests that no stock client would. Every wait has a timeout.
import { createConnection } from 'node:net'
import { apis, readResponse, writeRequest } from './build.mjs'

export { apis }

const responseTimeoutMs = 10_000

/** @typedef {string} ApiName a key of `apis` in src/protocol/apis.ts */

export class Wire {
  /** @param {import('node:net').Socket} socket */
  constructor(socket) {
    this.socket = socket
    this.correlation = 0
    this.clientId = 'odradek-rig'
    /** @type {Buffer} */
    this.received = Buffer.alloc(0)
    /** @type {{ resolve: (frame: Buffer) => void, reject: (error: Error) => void, timer: NodeJS.Timeout }[]} */
    this.waiting = []
    this.closed = new Promise((resolve) => socket.once('close', () => resolve(undefined)))
    socket.setNoDelay(true)
    socket.on('error', () => {})
    socket.on('data', (chunk) => this.onData(chunk))
    socket.on('close', () => this.failAll(new Error('the broker closed the connection')))
  }

  /** @param {Buffer} chunk */
  onData(chunk) {
    this.received = Buffer.concat([this.received, chunk])
    while (this.received.length >= 4 && this.received.length >= 4 + this.received.readInt32BE(0)) {
      const end = 4 + this.received.readInt32BE(0)
      const frame = this.received.subarray(4, end)
      this.received = this.received.subarray(end)
      const next = this.waiting.shift()
      if (next === undefined) continue
      clearTimeout(next.timer)
      next.resolve(frame)
    }
  }

  /** @param {Error} error */
  failAll(error) {
    for (const { reject, timer } of this.waiting.splice(0)) {
      clearTimeout(timer)
      reject(error)
    }
  }

  /** The next response frame, without its length prefix. @returns {Promise<Buffer>} */
  nextFrame(timeoutMs = responseTimeoutMs) {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.failAll(new Error(`no response within ${timeoutMs} ms`)), timeoutMs)
      this.waiting.push({ resolve, reject, timer })
      if (this.socket.destroyed) this.failAll(new Error('the broker closed the connection'))
    })
  }

  /**
   * Sends a request and returns the response body.
   * @param {ApiName} name @param {number} version @param {object} body @returns {Promise<any>}
   */
  async call(name, version, body, timeoutMs = responseTimeoutMs) {
    const response = this.nextFrame(timeoutMs)
    this.send(name, version, body)
    return readResponse(apis[name], version, await response).body
  }

  /** Sends a request without waiting for a response. @param {ApiName} name @param {number} version @param {object} body */
  send(name, version, body) {
    this.correlation += 1
    this.socket.write(Buffer.concat(writeRequest(apis[name], version, this.correlation, this.clientId, body)))
  }

  /** @param {Buffer} bytes */
  raw(bytes) {
    this.socket.write(bytes)
  }

  close() {
    this.socket.destroy()
  }
}

/**
 * Dial functions for ports that are in another network namespace instead of on the loopback address.
 * @type {Map<number, (timeoutMs: number) => Promise<import('node:net').Socket>>}
 */
export const namespaceDialers = new Map()

/** @type {Map<number, (port: number, timeoutMs: number) => Promise<Wire>>} functions that connect to secured ports and log in */
export const securedDialers = new Map()

/** @param {number} port @returns {Promise<Wire>} */
export async function connect(port, timeoutMs = 2000) {
  const logIn = securedDialers.get(port)
  if (logIn !== undefined) return logIn(port, timeoutMs)
  const dial = namespaceDialers.get(port)
  return new Wire(await (dial === undefined ? dialLoopback(port, timeoutMs) : dial(timeoutMs)))
}

/** @param {number} port @param {number} timeoutMs @returns {Promise<import('node:net').Socket>} */
function dialLoopback(port, timeoutMs) {
  return new Promise((resolve, reject) => {
    const socket = createConnection({ host: '127.0.0.1', port })
    const timer = setTimeout(() => socket.destroy(new Error(`connecting to port ${port} timed out after ${timeoutMs} ms`)), timeoutMs)
    socket.once('error', (/** @type {Error} */ error) => {
      clearTimeout(timer)
      reject(error)
    })
    socket.once('connect', () => {
      clearTimeout(timer)
      resolve(socket)
    })
  })
}

/**
 * Sends one request on a new connection. The request's own `timeoutMs`, if any, extends the wait for the response.
 * @param {number} port @param {ApiName} name @param {number} version @param {{ timeoutMs?: number }} body
 */
export async function ask(port, name, version, body, timeoutMs = 2000) {
  const wire = await connect(port, timeoutMs)
  try {
    return await wire.call(name, version, body, timeoutMs + (body.timeoutMs ?? 0))
  } finally {
    wire.close()
  }
}
