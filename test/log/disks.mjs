// Gives each node an ext4 file system in an image file, and simulates a power cut by copying the mounted image. The copy has the blocks
// that the kernel has written but not its page cache, and the node restarts on the copy.
//
// This models the loss of all unsynced data and directory entries, unless the kernel happened to write them. It does not model a volatile
// disk cache or torn sectors; the simulation covers torn sectors. commit=300 keeps ext4 from committing its journal on its own during the
// copy.
import { spawnSync } from 'node:child_process'
import { closeSync, ftruncateSync, mkdirSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onPath } from '../rig/peers.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const imageBytes = 256 * 1024 * 1024

/** @param {string[]} argv */
function command(argv) {
  const [name = '', ...args] = argv
  const { status, stderr, error } = spawnSync(name, args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`${argv.join(' ')}: ${error?.message ?? stderr}`)
}

/** Why loop-mounted disks are unavailable, or undefined if they work. */
export function needsLoopDevices() {
  if (process.platform !== 'linux') return 'needs Linux'
  if (process.getuid?.() !== 0) return 'needs root to mount file systems'
  for (const name of ['mount', 'umount', 'mkfs.ext4', 'cp']) if (onPath(name) === undefined) return `needs ${name}`
  const disks = new PowerDisks(temporaryDirectory('loop'), 8 * 1024 * 1024)
  try {
    disks.mount(1)
    return undefined
  } catch (error) {
    return `loop devices cannot be mounted here (${error instanceof Error ? error.message : String(error)})`
  } finally {
    disks.unmount()
  }
}

export class PowerDisks {
  /** @param {string} directory */
  constructor(directory, bytes = imageBytes) {
    this.dataDir = directory
    this.bytes = bytes
    /** @type {Set<number>} */
    this.mounted = new Set()
    process.once('exit', () => this.unmount())
  }

  imageOf(id) {
    return join(this.dataDir, `disk-${id}.img`)
  }

  pathOf(id) {
    return join(this.dataDir, `disk-${id}`)
  }

  /** @param {number} id @returns {string} the node's log directory */
  mount(id) {
    const image = this.imageOf(id)
    const file = openSync(image, 'w')
    ftruncateSync(file, this.bytes)
    closeSync(file)
    command(['mkfs.ext4', '-q', '-F', '-m', '0', image])
    mkdirSync(this.pathOf(id), { recursive: true })
    this.attach(id)
    return join(this.pathOf(id), 'data')
  }

  attach(id) {
    command(['mount', '-o', 'loop,commit=300,noatime', this.imageOf(id), this.pathOf(id)])
    this.mounted.add(id)
  }

  detach(id) {
    if (spawnSync('umount', [this.pathOf(id)]).status !== 0) command(['umount', '-l', this.pathOf(id)])
    this.mounted.delete(id)
  }

  /** Cuts the power of these disks at the same moment. Their processes must be dead or paused. @param {readonly number[]} ids */
  cut(ids) {
    for (const id of ids) command(['cp', '--sparse=always', this.imageOf(id), `${this.imageOf(id)}.cut`])
  }

  /** Remounts the disks from their copies. No process may still use the old mounts. @param {readonly number[]} ids */
  restore(ids) {
    for (const id of ids) {
      this.detach(id)
      renameSync(`${this.imageOf(id)}.cut`, this.imageOf(id))
      this.attach(id)
      // A real power cut changes the boot id, which invalidates this marker. Here the boot id stays, so with its own marker the node would
      // assume that only its process had crashed.
      writeFileSync(join(this.pathOf(id), 'data', '.odradek_running'), JSON.stringify({ version: 0, bootId: 'earlier', brokerEpoch: 0 }))
    }
  }

  unmount() {
    for (const id of this.mounted) spawnSync('umount', ['-l', this.pathOf(id)])
    this.mounted.clear()
    rmSync(this.dataDir, { recursive: true, force: true })
  }
}
