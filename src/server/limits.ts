import type { Millis } from '../base/units.ts'

/** Who may connect. */
export interface ConnectionLimits {
  /** `max.connections` of this listener; it counts clients only (see `Admission`). */
  readonly connectionsMax: number
  /** `max.connections.per.ip` */
  readonly connectionsPerIpMax: number
  /** `max.connections.per.ip.overrides`, by address. */
  readonly connectionsPerIpOverrides: ReadonlyMap<string, number>
}

/** Every bound of a listener. All are finite; -1 only where it says so. */
export interface ServerLimits extends ConnectionLimits {
  /** `socket.request.max.bytes`: a longer frame closes its connection. */
  readonly requestBytesMax: number
  /** `connections.max.idle.ms`: nothing asked, nothing taken for this long. -1: never. */
  readonly idleMsMax: Millis
  /** A frame that has begun must be whole within this time, and a second more for each `frameBytesPerSecondMin` received. */
  readonly incompleteFrameMsMax: Millis
  readonly frameBytesPerSecondMin: number
  /** Requests of one connection that are dispatched and not yet answered; more wait unread. */
  readonly inFlightRequestsMax: number
  /**
   * As above, of a consumer's fetches. Each is owed a whole batch however little memory is left (KIP-74), and reads it before there is an answer to count.
   * Kafka takes one; with two, the connection of a consumer that waits for its one is still read, and its end noticed.
   */
  readonly inFlightFetchesMax: number
  /**
   * With so many bytes of requests unanswered in the process, a client that has some of them waits for its answers, as it always does with Kafka.
   * They are what followers have yet to fetch: more of them makes nothing faster, and puts followers out of sync.
   */
  readonly pipelinedBytesMax: number
  /** For clients' requests in one turn of the event loop; the others wait for the next, in order. */
  readonly turnMsMax: Millis
  /** Answers of one connection that its peer has not taken; above it no further request is dispatched. */
  readonly pendingResponseBytesMax: number
  /** How long a peer may take nothing of its answers while the process-wide budget for answers is exceeded. */
  readonly stalledReaderMsMax: Millis
}

export const defaultLimits: ServerLimits = {
  requestBytesMax: 104_857_600,
  connectionsMax: 10_000,
  connectionsPerIpMax: 10_000,
  connectionsPerIpOverrides: new Map(),
  idleMsMax: 600_000,
  incompleteFrameMsMax: 60_000,
  frameBytesPerSecondMin: 1_048_576,
  inFlightRequestsMax: 32,
  inFlightFetchesMax: 2,
  pipelinedBytesMax: 8_388_608,
  turnMsMax: 8,
  pendingResponseBytesMax: 1_048_576,
  stalledReaderMsMax: 2_000,
}

/** Bounds of a process, shared by the listeners that are given the same `MemoryBudget`. */
export const requestMemoryBytesMax = 268_435_456
export const responseMemoryBytesMax = 268_435_456
