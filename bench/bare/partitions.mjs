// The least that partitions are on a disk: a folder each, with the id of its topic and one segment.
import { closeSync, fstatSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'

const idName = 'partition.metadata'
const idText = 'version: 0\ntopic_id: 5JdJTgiiSaKXuLrcUmLP4A'
const segmentName = '00000000000000000000.log'
const turnMs = 1
const leaders = 3

/** Those of one topic at a time. */
export class Partitions {
  /** Opens those that are there. @param {string} folder @param {number} [batchBytes] of the load: each batch is for another partition */
  constructor(folder, batchBytes = Number.POSITIVE_INFINITY) {
    this.folder = folder
    this.batchBytes = batchBytes
    this.writes = 0
    this.segments = readdirSync(folder).map((name) => {
      readFileSync(join(folder, name, idName))
      const file = openSync(join(folder, name, segmentName), 'r+')
      return { file, size: fstatSync(file).size }
    })
  }

  /** In place of those that are there; in short turns, so that whoever asks meanwhile is answered. @param {number} count */
  async make(count) {
    this.remove()
    while (this.segments.length < count) {
      const until = performance.now() + turnMs
      do this.makeOne()
      while (this.segments.length < count && performance.now() < until)
      await nextTurn()
    }
  }

  makeOne() {
    const own = join(this.folder, `bare-${this.segments.length}`)
    mkdirSync(own)
    writeFileSync(join(own, idName), idText)
    this.segments.push({ file: openSync(join(own, segmentName), 'w'), size: 0 })
  }

  remove() {
    for (const { file } of this.segments.splice(0)) closeSync(file)
    for (const name of readdirSync(this.folder)) rmSync(join(this.folder, name), { recursive: true })
  }

  /** One write for each partition that so many bytes of one leader have batches of; where they begin and end is not looked at. @param {Buffer} bytes */
  write(bytes) {
    const batches = Math.round(bytes.length / this.batchBytes)
    const parts = Math.max(1, Math.min(batches, Math.floor(this.segments.length / leaders)))
    const partBytes = Math.ceil(bytes.length / parts)
    for (let at = 0; at < bytes.length; at += partBytes) {
      const segment = this.segments[this.writes % this.segments.length]
      if (segment === undefined) return // what was on its way when the topic went
      this.writes += 1
      segment.size += writeSync(segment.file, bytes, at, Math.min(partBytes, bytes.length - at), segment.size)
    }
  }
}
