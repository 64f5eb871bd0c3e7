// The fetch load. Like a consumer, each connection fetches its partitions in a loop, with one request in flight.
// Invariants: offsets only increase until a restart, and only complete batches are counted.
import { parseFetchResponse, fetchFrame } from './frames.mjs'

/** Totals over all fetch connections. */
export class Fetches {
  constructor() {
    this.requests = 0
    this.records = 0
    this.bytes = 0
    /** @type {Record<string, number>} error code → number of partition responses */
    this.errors = {}
  }
}

/** @typedef {{ partition: number, offset: number, endOffset: number, restartOffset?: number }} Position `endOffset`: the offset at which to stop or restart, or Infinity */

export class FetchConnection {
  /**
   * @param {{ topic: string, positions: readonly Position[], limits: { maxWaitMs: number, maxBytes: number, partitionMaxBytes: number }, fetches: Fetches }} options
   */
  constructor({ topic, positions, limits, fetches }) {
    this.positions = positions.map((position) => ({ ...position }))
    this.request = fetchFrame(
      topic,
      positions.map(({ partition }) => partition),
      limits,
    )
    this.indexOf = new Map(positions.map(({ partition }, index) => [partition, index]))
    this.fetches = fetches
    this.stopped = false
    this.waiting = false
    /** @type {{ write(frame: Buffer): unknown } | undefined} */
    this.socket = undefined
  }

  get isDone() {
    return this.positions.every(({ offset, endOffset }) => offset >= endOffset)
  }

  sendFetch() {
    if (this.stopped || this.isDone) return
    for (const [index, { offset }] of this.positions.entries()) {
      this.request.frame.writeBigInt64BE(BigInt(offset), this.request.offsetAtByte(index))
    }
    this.waiting = true
    this.socket?.write(this.request.frame)
  }

  /** @param {Buffer} response */
  onFrame(response) {
    this.waiting = false
    this.fetches.requests += 1
    for (const { partition, errorCode, records, bytes, nextOffset } of parseFetchResponse(response)) {
      if (errorCode !== 0) this.fetches.errors[errorCode] = (this.fetches.errors[errorCode] ?? 0) + 1
      const position = this.positions[this.indexOf.get(partition) ?? -1]
      if (position === undefined || nextOffset <= position.offset) continue
      position.offset = nextOffset >= position.endOffset ? (position.restartOffset ?? nextOffset) : nextOffset
      this.fetches.records += records
      this.fetches.bytes += bytes
    }
    this.sendFetch()
  }

  stop() {
    this.stopped = true
  }
}
