// The produce load. Each connection keeps up to `window` requests in flight.
//
// Closed loop (`everyMs` is 0): each response triggers the next request. Latency counts from the send, and is recorded if the response
// arrives in the measurement window.
// Open loop: request k is due at start + k × everyMs, regardless of the cluster, and its latency counts from that time. A request that
// waits for an in-flight slot keeps its due time, so a stall shows in every request that was due during it (no coordinated omission). A
// request that has no response at the end counts with the time it has waited.
//
// Invariants: responses match a connection's requests in order; in flight ≤ window; each request in the measurement window is counted once.
import { produceErrorAtByte } from './frames.mjs'
import { Histogram } from './histogram.mjs'

/** The counters for the measurement window [fromMs, untilMs). */
export class ProduceStats {
  /** @param {boolean} byDueTime for an open loop: the due time decides whether a request is in the measurement window */
  constructor(byDueTime) {
    this.byDueTime = byDueTime
    this.latency = new Histogram()
    /** How late open-loop requests were sent although a slot was free. This delay is caused by the generator. */
    this.lateness = new Histogram()
    this.requests = 0
    this.records = 0
    /** @type {Record<string, number>} error code → number of requests, including those outside the measurement window */
    this.errors = {}
    this.fromMs = Number.POSITIVE_INFINITY
    this.untilMs = Number.POSITIVE_INFINITY
  }

  /** @param {number} ms */
  measures(ms) {
    return ms >= this.fromMs && ms < this.untilMs
  }

  /** @param {number} errorCode @param {number} records @param {number} sinceMs @param {number} nowMs */
  recordResponse(errorCode, records, sinceMs, nowMs) {
    if (errorCode !== 0) this.errors[errorCode] = (this.errors[errorCode] ?? 0) + 1
    if (!this.measures(this.byDueTime ? sinceMs : nowMs)) return
    this.latency.record((nowMs - sinceMs) * 1000)
    if (errorCode !== 0) return
    this.requests += 1
    this.records += records
  }

  /** Records an open-loop request that will get no response. @param {number} sinceMs @param {number} nowMs */
  recordAbandoned(sinceMs, nowMs) {
    if (this.measures(sinceMs)) this.latency.record((nowMs - sinceMs) * 1000)
  }

  /** @param {number} dueMs @param {number} nowMs */
  late(dueMs, nowMs) {
    if (this.measures(dueMs)) this.lateness.record((nowMs - dueMs) * 1000)
  }
}

/**
 * @typedef {Pick<import('./frames.mjs').PreparedPartition, 'next' | 'done' | 'recordCount'>} PreparedPartition the source of request frames
 */
/** @typedef {{ firstDueAt: number, everyMs: number }} Schedule */

export class ProduceConnection {
  /**
   * @param {{ topic: string, errorAtByte?: number, partitions: readonly PreparedPartition[], window: number, schedule: Schedule, stats: ProduceStats, now: () => number }} options
   */
  constructor({ topic, errorAtByte = produceErrorAtByte(topic), partitions, window, schedule, stats, now }) {
    this.errorAtByte = errorAtByte
    this.partitions = partitions
    this.window = window
    this.everyMs = schedule.everyMs
    this.dueAt = schedule.firstDueAt
    this.stats = stats
    this.now = now
    this.nextPartition = 0
    this.stopped = false
    /** @type {{ partition: PreparedPartition, frame: Buffer, sinceMs: number }[]} */
    this.inFlight = []
    /** @type {{ write(frame: Buffer): unknown } | undefined} */
    this.socket = undefined
  }

  /** Whether the next open-loop request is due before the measurement ends. */
  get hasMoreDue() {
    return this.everyMs > 0 && this.dueAt < this.stats.untilMs
  }

  /** Sends due requests while slots are free. @param {boolean} [wasFull] no slot was free until now */
  pump(wasFull = false) {
    const now = this.now()
    while (!this.stopped && this.inFlight.length < this.window) {
      if (this.everyMs === 0) this.send(now)
      else if (this.hasMoreDue && this.dueAt <= now) {
        if (!wasFull) this.stats.late(this.dueAt, now)
        this.send(this.dueAt)
        this.dueAt += this.everyMs
      } else break
    }
  }

  /** @param {number} sinceMs */
  send(sinceMs) {
    const partition = this.partitions[this.nextPartition]
    if (partition === undefined) throw new Error('the connection has no partitions')
    this.nextPartition = (this.nextPartition + 1) % this.partitions.length
    const frame = partition.next()
    this.inFlight.push({ partition, frame, sinceMs })
    this.socket?.write(frame)
  }

  /** @param {Buffer} response */
  onFrame(response) {
    const wasFull = this.inFlight.length === this.window
    const oldest = this.inFlight.shift()
    if (oldest === undefined) throw new Error('received a response with no request in flight')
    this.stats.recordResponse(response.readInt16BE(this.errorAtByte), oldest.partition.recordCount, oldest.sinceMs, this.now())
    oldest.partition.done(oldest.frame)
    this.pump(wasFull)
  }

  /** Ends a closed loop. */
  stop() {
    this.stopped = true
  }

  get isDone() {
    return this.inFlight.length === 0 && !this.hasMoreDue
  }

  /** Ends an open loop that the cluster cannot keep up with, and records the outstanding requests. */
  giveUp() {
    this.stopped = true
    if (this.everyMs === 0) return
    const now = this.now()
    for (const { sinceMs } of this.inFlight) this.stats.recordAbandoned(sinceMs, now)
    for (; this.hasMoreDue; this.dueAt += this.everyMs) this.stats.recordAbandoned(this.dueAt, now)
  }
}
