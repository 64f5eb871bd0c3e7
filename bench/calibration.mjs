// Measures the machine's minimum CPU cost of file writes and of idle traffic, as a reference for the results. Every produced MB is written
// three times, and idle brokers still exchange heartbeats.
import { fork } from 'node:child_process'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { nextMessage } from './baseline/process-group.mjs'

/**
 * CPU time in ms. `newPage`: writing 1 MB to file pages that are not yet in the page cache. `knownPage`: the same for cached pages.
 * `message`: one request and response between two otherwise idle Node processes, both ends together, at 30 requests per second.
 * @typedef {{ newPage: number, knownPage: number, message: number }} Calibration
 */

const pieceBytes = 128 * 1024
const pieces = 3200
const pauseMs = 33
const settleMs = 1500

const cpuMs = () => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

/** @param {number} file */
function writeCostPerMB(file) {
  const piece = Buffer.alloc(pieceBytes, 'odradek')
  const before = cpuMs()
  for (let i = 0; i < pieces; i += 1) writeSync(file, piece, 0, pieceBytes, i * pieceBytes)
  return (cpuMs() - before) / ((pieces * pieceBytes) / 1e6)
}

function measureWrites() {
  const path = join(tmpdir(), `odradek-floor-${process.pid}`)
  const file = openSync(path, 'w')
  try {
    return { newPage: writeCostPerMB(file), knownPage: writeCostPerMB(file) }
  } finally {
    closeSync(file)
    rmSync(path)
  }
}

/** @param {number} seconds @returns {Promise<number>} */
async function measureMessages(seconds) {
  const child = fork(fileURLToPath(import.meta.url), ['echo'])
  try {
    const port = await nextMessage(child)
    const socket = connect({ port: Number(port), host: '127.0.0.1', noDelay: true })
    let responses = 0
    socket.on('data', () => (responses += 1))
    const timer = setInterval(() => socket.write(Buffer.alloc(100)), pauseMs)
    await sleep(settleMs)
    const [ours, theirs, from] = [cpuMs(), await cpuOf(child), responses]
    await sleep(seconds * 1000)
    const spent = cpuMs() - ours + ((await cpuOf(child)) - theirs)
    clearInterval(timer)
    socket.destroy()
    return spent / (responses - from)
  } finally {
    child.kill()
  }
}

/** @param {import('node:child_process').ChildProcess} child @returns {Promise<number>} */
function cpuOf(child) {
  child.send('cpu')
  return nextMessage(child)
}

/** @param {number} seconds @returns {Promise<Calibration>} */
export async function calibrate(seconds) {
  return { ...measureWrites(), message: await measureMessages(seconds) }
}

function runEchoServer() {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('data', (bytes) => socket.write(bytes))
    socket.on('error', () => socket.destroy())
  })
  server.listen(0, '127.0.0.1', () => process.send?.(Reflect.get(Object(server.address()), 'port')))
  process.on('message', () => process.send?.(cpuMs()))
}

if (process.argv[1] === fileURLToPath(import.meta.url) && process.argv[2] === 'echo') runEchoServer()
