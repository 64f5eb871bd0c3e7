// Minimal on-disk partitions: one directory each, with a topic id file and one segment.
import { closeSync, mkdirSync, openSync, readdirSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'

const idName = 'partition.metadata'
const idText = 'version: 0\ntopic_id: 5JdJTgiiSaKXuLrcUmLP4A'
const segmentName = '00000000000000000000.log'
const sliceMs = 1
const leaders = 3

/** The partitions of the current topic. */
export class Partitions {
  /**
   * @param {string} directory
   * @param {number} [batchBytes] the workload's batch size; consecutive batches go to different partitions
   */
  constructor(directory, batchBytes = Number.POSITIVE_INFINITY) {
    this.directory = directory
    this.batchBytes = batchBytes
    this.writes = 0
    /** @type {{ file: number, size: number }[]} */
    this.segments = []
  }

  /** Replaces the existing partitions. Works in short time slices, so that requests are served meanwhile. @param {number} count */
  async create(count) {
    this.remove()
    while (this.segments.length < count) {
      const until = performance.now() + sliceMs
      do this.createOne()
      while (this.segments.length < count && performance.now() < until)
      await nextTurn()
    }
  }

  createOne() {
    const path = join(this.directory, `bare-${this.segments.length}`)
    mkdirSync(path)
    writeFileSync(join(path, idName), idText)
    this.segments.push({ file: openSync(join(path, segmentName), 'w'), size: 0 })
  }

  remove() {
    for (const { file } of this.segments.splice(0)) closeSync(file)
    for (const name of readdirSync(this.directory)) rmSync(join(this.directory, name), { recursive: true })
  }

  /**
   * Issues one write for each partition that a chunk of this size from one leader would touch. Ignores the real batch boundaries.
   * @param {Buffer} bytes
   */
  write(bytes) {
    const batches = Math.round(bytes.length / this.batchBytes)
    const parts = Math.max(1, Math.min(batches, Math.floor(this.segments.length / leaders)))
    const partBytes = Math.ceil(bytes.length / parts)
    for (let at = 0; at < bytes.length; at += partBytes) {
      const segment = this.segments[this.writes % this.segments.length]
      if (segment === undefined) return // the bytes were in flight when the topic was deleted
      this.writes += 1
      segment.size += writeSync(segment.file, bytes, at, Math.min(partBytes, bytes.length - at), segment.size)
    }
  }
}
