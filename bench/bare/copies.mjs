// The least that three replicas have to do: each writes what comes to a file and passes it on to the two others, which write it, too, and say so.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { FrameReader } from '../generator/connection.mjs'

// Not by the rig, which loads half of a broker: a start of these processes is timed
const dist = process.env.ODRADEK_DIST ?? fileURLToPath(new URL('../../dist', import.meta.url))
const { SocketReader } = await import(pathToFileURL(resolve(dist, 'node', 'system', 'socket-reader.js')).href)

const sizeBytes = 4
/** No piece that the broker's own way to receive gives is larger. */
const pieceBytesMax = 256 * 1024

/** Keeps no process from its end. @param {(socket: import('node:net').Socket) => void} onSocket @returns {Promise<number>} the port */
export function listen(onSocket) {
  return new Promise((onPort) => {
    const server = createServer({ pauseOnConnect: true }, onSocket)
    server.unref().listen(0, '127.0.0.1', () => onPort(Reflect.get(Object(server.address()), 'port')))
  })
}

/** One of the three, without any load of its own. */
export class Copies {
  /** @param {{ write(bytes: Buffer): void }} files */
  constructor(files) {
    this.files = files
    /** The broker's own way to receive. */
    this.receiving = new SocketReader()
    this.passedOn = 0
    /** @type {{ socket: import('node:net').Socket, confirmed: number }[]} */
    this.others = []
    /** @type {{ end: number, onCopied: () => void }[]} */
    this.open = []
    /** @type {Buffer[]} */
    this.idle = []
  }

  /** @returns {Promise<number>} the port at which the others are to ask for copies */
  listen() {
    return listen((socket) => this.passTo(socket.resume()))
  }

  /** Writes bytes, which are valid only now, and passes them on. @param {Buffer} bytes */
  take(bytes) {
    for (let at = 0; at < bytes.length; at += pieceBytesMax) {
      const piece = bytes.subarray(at, at + pieceBytesMax)
      this.files.write(piece)
      this.passOn(piece)
    }
    this.passedOn += bytes.length
  }

  /** Calls when all that was taken has three copies, but for the last so many bytes. @param {() => void} onCopied */
  whenCopied(onCopied, but = 0) {
    this.open.push({ end: this.passedOn - but, onCopied })
  }

  /** @param {Buffer} bytes */
  passOn(bytes) {
    const kept = this.idle.pop() ?? Buffer.allocUnsafeSlow(pieceBytesMax)
    let sending = this.others.length
    const onSent = () => {
      sending -= 1
      if (sending === 0) this.idle.push(kept)
    }
    kept.set(bytes)
    const copy = kept.subarray(0, bytes.length)
    for (const { socket } of this.others) socket.write(copy, onSent)
  }

  /** Passes on to one of the others, which has connected. @param {import('node:net').Socket} socket */
  passTo(socket) {
    const other = { socket: socket.setNoDelay(true).unref(), confirmed: 0 }
    const reader = new FrameReader((frame) => (other.confirmed += frame.readInt32BE(0)))
    socket.on('error', () => socket.destroy())
    socket.on('data', (bytes) => {
      reader.take(bytes)
      this.tell()
    })
    this.others.push(other)
  }

  tell() {
    const confirmed = Math.min(...this.others.map((it) => it.confirmed))
    const waiting = this.open.findIndex(({ end }) => end > confirmed)
    for (const { onCopied } of this.open.splice(0, waiting < 0 ? this.open.length : waiting)) onCopied()
  }

  /** Takes what one of the others passes on. @param {number} port @returns {Promise<unknown>} when it is connected */
  takeFrom(port) {
    /** @type {import('node:net').Socket | null} */
    let socket = null
    socket = connect({ port, host: '127.0.0.1', noDelay: true, onread: this.receiving.onReadOptions(() => socket) })
    socket.unref().on('error', () => socket?.destroy())
    const onData = (/** @type {Buffer} */ bytes) => {
      this.files.write(bytes)
      const said = Buffer.alloc(sizeBytes * 2)
      said.writeInt32BE(sizeBytes, 0)
      said.writeInt32BE(bytes.length, sizeBytes)
      socket?.write(said)
    }
    this.receiving.start(socket, { onData })
    return once(socket, 'connect')
  }
}
