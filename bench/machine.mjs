// What the benchmark runs on, and whether it can.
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

/** The last line of what a program prints, or nothing. @param {string} command @param {string[]} args */
function said(command, args) {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: root, encoding: 'utf8' })
  return status === 0 ? (stdout || stderr).trim() : ''
}

/** @returns {Versions} */
export function versions() {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const commit = said('git', ['rev-parse', '--short', 'HEAD'])
  const java = onPath('java') === undefined ? '' : said('java', ['-version'])
  return {
    odradek: commit === '' ? version : `${version} (${commit})`,
    kafka: kafkaVersion,
    node: process.version.slice(1),
    java: /version "([^"]+)"/.exec(java)?.[1] ?? 'none',
  }
}

/** Over the last minute. */
export const load = () => Math.round((loadavg()[0] ?? 0) * 100) / 100

/** The type of the file system that a folder is on: ext4, xfs, tmpfs … @param {string} folder */
export const fileSystemOf = (folder) => said('df', ['--output=fstype', folder]).split('\n').at(-1) ?? ''

/** Bytes that are free where a folder is. @param {string} folder */
export async function room(folder) {
  const { bavail, bsize } = await statfs(folder)
  return bavail * bsize
}

/** What one case may write, three times, and what is left to others meanwhile. */
const memoryWritten = 12 * 2 ** 30
const memoryLeft = 4 * 2 ** 30
const touchPages = `
  const blocks = []
  for (let left = Number(process.argv[1]); left > 0; left -= 2 ** 30) {
    const block = Buffer.allocUnsafeSlow(Math.min(left, 2 ** 30))
    for (let at = 0; at < block.length; at += 4096) block[at] = 1
    blocks.push(block)
  }`

/**
 * Uses as much free memory as a case may write, and gives it back. A virtual machine may have returned to its host what nobody used; whoever writes there next pays several
 * times what the writing costs, and whoever writes after that does not.
 */
export async function claimMemory() {
  const processes = cpus().length
  const bytes = Math.min(memoryWritten, freemem() - memoryLeft) / processes
  const claim = () => spawn(process.execPath, ['-e', touchPages, String(Math.floor(bytes))], { stdio: 'ignore' })
  await Promise.all(Array.from({ length: processes }, () => once(claim(), 'exit')))
}

/** A virtual machine was seen to take 16 s to return what `claimMemory` had used. */
const settleSeconds = 20

/**
 * Waits until the memory that was given back last is returned to the host, where a virtual machine does that. Meanwhile any process stands still for 35 ms now and then
 * when another one writes, which would be taken for a broker's gap.
 */
export const settle = () => sleep(settleSeconds * 1000)

/** Writes files to the disk and takes what of them is in memory out of it. @param {readonly string[]} files @throws where the system cannot */
export function dropFromMemory(files) {
  const run = (/** @type {string} */ command, /** @type {string[]} */ args) => {
    const { status, error, stderr } = spawnSync(command, args, { encoding: 'utf8' })
    if (status !== 0) throw new Error(`${command} ${args[0] ?? ''}: ${error?.message ?? stderr}`)
  }
  run('sync', [...files])
  for (const file of files) run('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
}
