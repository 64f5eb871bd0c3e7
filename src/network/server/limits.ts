import type { Millis } from '../../base/units.ts'

/** The limits on new connections. */
export interface ConnectionLimits {
  /** `max.connections` of this listener; it counts clients only (see `Admission`). */
  readonly connectionsMax: number
  /** `max.connections.per.ip` */
  readonly connectionsPerIpMax: number
  /** `max.connections.per.ip.overrides`, by address. */
  readonly connectionsPerIpOverrides: ReadonlyMap<string, number>
}

/** All limits of a listener. They are finite, except where -1 is documented. */
export interface ServerLimits extends ConnectionLimits {
  /** `socket.request.max.bytes`: a larger frame closes its connection. */
  readonly requestBytesMax: number
  /** `connections.max.idle.ms`: the time without requests or reads after which a connection is closed; -1 for never. */
  readonly idleMsMax: Millis
  /** A started frame must complete within this time, plus one second for each `frameBytesPerSecondMin` received. */
  readonly incompleteFrameMsMax: Millis
  readonly frameBytesPerSecondMin: number
  /** The limit on dispatched requests without a response, per connection. Further requests stay unread. */
  readonly inFlightRequestsMax: number
  /**
   * The same limit for a consumer's fetches. Each returns at least one batch however little memory is left (KIP-74), and reads it before
   * the response is counted. Kafka allows one. With two, the broker keeps reading during a long poll and notices a disconnect.
   */
  readonly inFlightFetchesMax: number
  /**
   * Above this many in-flight request bytes in the process, a client with requests in flight waits for their responses, as it always does
   * with Kafka. Followers have yet to fetch these bytes, so more of them adds no throughput and pushes followers out of the ISR.
   */
  readonly pipelinedBytesMax: number
  /** The time for client requests in one event-loop iteration. Further clients wait in order for the next iteration. */
  readonly iterationMsMax: Millis
  /** The unsent response bytes of one connection above which no further request is dispatched. */
  readonly pendingResponseBytesMax: number
  /** How long a peer may read nothing while the process-wide response budget is exceeded. */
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
  iterationMsMax: 8,
  pendingResponseBytesMax: 1_048_576,
  stalledReaderMsMax: 2_000,
}
