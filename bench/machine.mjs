// Describes the benchmark machine, and prepares its memory and page cache for a measurement.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { arch, cpus, freemem, loadavg, release, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { kafkaVersion, onPath, root } from '../test/rig/peers.mjs'

/** @typedef {{ processor: string, processors: number, memoryGiB: number, system: string }} Machine */
/** @typedef {{ odradek: string, kafka: string, node: string, java: string }} Versions */

/** @returns {Machine} */
export function machine() {
  const found = cpus()
  return {
    processor: found[0]?.model.trim() || arch(),
    processors: found.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `${type()} ${release()}`,
  }
}

/** The output of a command, or an empty string if it fails. @param {string} command @param {string[]} args */
function commandOutput(command, args) {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: root, encoding: 'utf8' })
  return status === 0 ? (stdout || stderr).trim() : ''
}

/** @returns {Versions} */
export function versions() {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const commit = commandOutput('git', ['rev-parse', '--short', 'HEAD'])
  const java = onPath('java') === undefined ? '' : commandOutput('java', ['-version'])
  return {
    odradek: commit === '' ? version : `${version} (${commit})`,
    kafka: kafkaVersion,
    node: process.version.slice(1),
    java: /version "([^"]+)"/.exec(java)?.[1] ?? 'none',
  }
}

/** The one-minute load average. */
export const loadAverage = () => Math.round((loadavg()[0] ?? 0) * 100) / 100

/** The file system type of a directory, such as ext4, xfs or tmpfs. @param {string} directory */
export const fileSystemOf = (directory) => commandOutput('df', ['--output=fstype', directory]).split('\n').at(-1) ?? ''

/** The free bytes on a directory's file system. @param {string} directory */
export async function freeBytes(directory) {
  const { bavail, bsize } = await statfs(directory)
  return bavail * bsize
}

const freeSpaceCheckMs = 250

/**
 * Rejects before `work` fills the disk. The caller must then stop whatever `work` uses.
 * @template T @param {string} directory @param {number} freeBytesMin @param {Promise<T>} work @returns {Promise<T>}
 */
export async function whileSpaceLasts(directory, freeBytesMin, work) {
  const finished = Promise.allSettled([work])
  while (!(await Promise.race([finished, sleep(freeSpaceCheckMs)]))) {
    if ((await freeBytes(directory)) < freeBytesMin)
      throw new Error(`${directory} is nearly full. Set TMPDIR to a directory on a larger disk, or lower --scale.`)
  }
  return work
}

/** About the amount that a produce case writes with three replicas, and the memory that is left for other processes. */
const memoryWritten = 4 * 2 ** 30
const memoryLeft = 4 * 2 ** 30
const touchPages = `
  const blocks = []
  for (let left = Number(process.argv[1]); left > 0; left -= 2 ** 30) {
    const block = Buffer.allocUnsafeSlow(Math.min(left, 2 ** 30))
    for (let at = 0; at < block.length; at += 4096) block[at] = 1
    blocks.push(block)
  }`

/**
 * Touches as much free memory as a case may write, then releases it. A virtual machine may have returned unused memory to its host. The
 * first write to such memory costs several times more than later ones, which would penalize the system that runs first.
 * @param {number} scale
 */
export async function prefaultMemory(scale) {
  const processes = cpus().length
  const bytes = Math.min(scale * memoryWritten, freemem() - memoryLeft) / processes
  const touch = () => spawn(process.execPath, ['-e', touchPages, String(Math.floor(bytes))], { stdio: 'ignore' })
  await Promise.all(Array.from({ length: processes }, () => once(touch(), 'exit')))
}

/** One virtual machine took 16 s to return 12 GiB. */
const memoryReturnSeconds = 20

/**
 * Waits until a virtual machine has returned recently freed memory to its host. Until then, any process may stall for 35 ms when another
 * one writes, which would be mistaken for a stall of the broker.
 */
export const waitForMemoryReturn = () => sleep(memoryReturnSeconds * 1000)

/** Flushes files and evicts them from the page cache. @param {readonly string[]} files @throws if the system does not support this */
export function evictFromPageCache(files) {
  const run = (/** @type {string} */ command, /** @type {string[]} */ args) => {
    const { status, error, stderr } = spawnSync(command, args, { encoding: 'utf8' })
    if (status !== 0) throw new Error(`${command} ${args[0] ?? ''}: ${error?.message ?? stderr}`)
  }
  run('sync', [...files])
  for (const file of files) run('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
}
