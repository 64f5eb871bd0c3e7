// Chooses the gateway that a Metadata response names, and the brokers that it lists. kafkajs disconnects from a broker that is not listed.
import type { NodeId } from '../../../base/units.ts'

export interface GatewayRequest {
  readonly self: NodeId
  readonly unfenced: readonly NodeId[]
  /** Of the requested topics. A broker that is draining or degraded leads nothing. */
  readonly leaders: readonly NodeId[]
  readonly unreachable: readonly NodeId[]
  /** This is the client's first connection, and has carried no records. A running client must keep its other connections. */
  readonly isStarting: boolean
  /** The connection's previous request was for the same topics. */
  readonly isRepeated: boolean
}

export interface GatewayChoice {
  readonly gateway: NodeId
  readonly listed: readonly NodeId[]
}

export function chooseGateway({ self, unfenced, leaders, unreachable, isStarting, isRepeated }: GatewayRequest): GatewayChoice {
  const reachable = leaders.find((it) => it !== self && !unreachable.includes(it))
  const cutOff = leaders.find((it) => unreachable.includes(it))
  // Over an open connection, this broker could later name itself again, and the producer would alternate between two gateways.
  const passOn = (gateway: NodeId): GatewayChoice => ({ gateway, listed: unfenced.filter((it) => it !== self) })

  // This broker is fenced.
  if (!unfenced.includes(self)) return passOn(reachable ?? cutOff ?? self)
  // A new client. The second broker is for the time when this one stops.
  if (isStarting && !isRepeated) return { gateway: self, listed: [self, reachable ?? self] }
  // A consumer that has revealed itself only to that second broker. Its next FindCoordinator request must come here.
  if (isStarting) return { gateway: self, listed: [self] }
  // The producer may reach a leader that its gateway cannot.
  if (cutOff !== undefined) return passOn(cutOff)
  // A producer keeps its gateway, because kafkajs can swap the calls that wait for a new connection.
  return { gateway: self, listed: unfenced }
}
