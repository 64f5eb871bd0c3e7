// What the machine takes for next to nothing, so that a figure can be told from its floor: every produced MB is written three times, and brokers that do
// nothing else still tell each other that they live.
import { fork } from 'node:child_process'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { nextWord } from './bare/trio.mjs'

/**
 * Milliseconds of processor time. `newPage`: for a MB into a part of a file that is not in memory yet, `knownPage`: the same where it is. `message`: for a message and
 * its answer between two bare processes of Node, both ends together, 30 times a second.
 * @typedef {{ newPage: number, knownPage: number, message: number }} Floor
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
function writtenOnce(file) {
  const piece = Buffer.alloc(pieceBytes, 'odradek')
  const before = cpuMs()
  for (let i = 0; i < pieces; i += 1) writeSync(file, piece, 0, pieceBytes, i * pieceBytes)
  return (cpuMs() - before) / ((pieces * pieceBytes) / 1e6)
}

function writing() {
  const path = join(tmpdir(), `odradek-floor-${process.pid}`)
  const file = openSync(path, 'w')
  try {
    return { newPage: writtenOnce(file), knownPage: writtenOnce(file) }
  } finally {
    closeSync(file)
    rmSync(path)
  }
}

/** @param {number} seconds @returns {Promise<number>} */
async function messages(seconds) {
  const other = fork(fileURLToPath(import.meta.url), ['answer'])
  try {
    const port = await nextWord(other)
    const socket = connect({ port: Number(port), host: '127.0.0.1', noDelay: true })
    let answers = 0
    socket.on('data', () => (answers += 1))
    const timer = setInterval(() => socket.write(Buffer.alloc(100)), pauseMs)
    await sleep(settleMs)
    const [ours, theirs, from] = [cpuMs(), await cpuOf(other), answers]
    await sleep(seconds * 1000)
    const spent = cpuMs() - ours + ((await cpuOf(other)) - theirs)
    clearInterval(timer)
    socket.destroy()
    return spent / (answers - from)
  } finally {
    other.kill()
  }
}

/** @param {import('node:child_process').ChildProcess} child @returns {Promise<number>} */
function cpuOf(child) {
  child.send('cpu')
  return nextWord(child)
}

/** @param {number} seconds @returns {Promise<Floor>} */
export async function floorOf(seconds) {
  return { ...writing(), message: await messages(seconds) }
}

function answer() {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('data', (bytes) => socket.write(bytes))
    socket.on('error', () => socket.destroy())
  })
  server.listen(0, '127.0.0.1', () => process.send?.(Reflect.get(Object(server.address()), 'port')))
  process.on('message', () => process.send?.(cpuMs()))
}

if (process.argv[1] === fileURLToPath(import.meta.url) && process.argv[2] === 'answer') answer()
