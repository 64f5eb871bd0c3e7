// Chooses the gateway that a Metadata response names, and the brokers that it lists. kafkajs disconnects from a broker that is not listed.
//
// kafkajs keeps a connection that has timed out, and refreshes its metadata only over open connections. A producer whose only connection
// leads to a frozen gateway would never leave it. So a gateway that is asked passes its producer on, and remains its source of metadata.
// That response follows those of all earlier Produce requests, so the change of route reorders no calls. The source must repeat its choice.
import type { Millis, NodeId } from '../../../base/units.ts'

export interface GatewayRequest {
  readonly self: NodeId
  readonly unfenced: readonly NodeId[]
  /** Of the requested topics. A broker that is draining or degraded leads nothing. */
  readonly leaders: readonly NodeId[]
  readonly unreachable: readonly NodeId[]
  /** False until the connection has carried records. Until then, the client can also be a consumer. */
  readonly isProducer: boolean
  /** The gateway that this connection last received. */
  readonly named: NodeId | null
  /** How long this connection has carried records. Null if it has carried none since it received another gateway. */
  readonly writingMs: Millis | null
  /** Since this connection last received a gateway for the same topics. Infinite if it has not. */
  readonly sinceAskedMs: Millis
}

export interface GatewayChoice {
  readonly gateway: NodeId
  readonly listed: readonly NodeId[]
}

/** Limits the new connections of a producer that refreshes its metadata often. */
const passOnAfterMs: Millis = 10_000
/** Above kafkajs's first retry time, which is at most 360 ms by default. A later request is an ordinary refresh. */
const retryMsMax: Millis = 500

/** `draw` selects among equally good brokers. */
export function chooseGateway(request: GatewayRequest, draw: number): GatewayChoice {
  const { self, unfenced, leaders, unreachable, isProducer, named, writingMs, sinceAskedMs } = request
  const otherLeaders = leaders.filter((it) => it !== self)
  const reachable = otherLeaders.filter((it) => !unreachable.includes(it))
  const other = reachable[draw % reachable.length] ?? self
  const stay = { gateway: self, listed: unfenced }
  // A third broker could still name an earlier gateway.
  const passOn = (gateway: NodeId) => (gateway === self ? stay : { gateway, listed: [self, gateway] })

  // This broker is fenced.
  if (!unfenced.includes(self)) return { gateway: other === self ? Math.min(...leaders) : other, listed: unfenced }
  // A new client. The second broker is for the time when this one stops.
  if (!isProducer && sinceAskedMs === Infinity) return { gateway: self, listed: [self, other] }
  // A consumer that has revealed itself only to that second broker. Its next FindCoordinator request must come here.
  if (!isProducer) return { gateway: self, listed: [self] }
  // A gateway that cannot reach a leader. The producer may reach it.
  const cutOff = otherLeaders.find((it) => unreachable.includes(it))
  if (writingMs !== null && cutOff !== undefined) return passOn(cutOff)
  // A gateway.
  if (writingMs !== null) return writingMs < passOnAfterMs ? stay : passOn(other)
  // The producer cannot reach its gateway, or knows of its failure before this broker does.
  if (sinceAskedMs < retryMsMax) return stay
  // The producer's source of metadata, while its gateway works.
  if (named !== null && unfenced.includes(named) && !unreachable.includes(named)) return passOn(named)
  // The gateway has failed.
  return passOn(other)
}
