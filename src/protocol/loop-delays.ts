// A late event loop delays everything that its broker measures, and every response to its peers. These tagged fields tell the controller and
// the other brokers about it, so that they blame no disk or link (decision 0072).
import type { Millis, NodeId } from '../base/units.ts'
import { PrivateField } from './private-field.ts'
import { float64, int32, structs, type Tagged } from './schema.ts'

/** A shorter delay is normal, and is not reported. */
export const notableDelayMs: Millis = 20

/** The recent state of one broker's event loop. */
export interface LoopDelay {
  readonly broker: NodeId
  /** How long work waits for the event loop, for any reason. */
  readonly delayMs: Millis
  /** The part of that delay that is a wait for CPU time. */
  readonly cpuWaitMs: Millis
}

/** In a BrokerHeartbeat request: the sender, even if it is idle. In the response: all brokers. */
export const loopDelaysPrivateField = new PrivateField('LoopDelays', {
  delays: structs('0+', { broker: int32('0+'), delayMs: float64('0+'), cpuWaitMs: float64('0+') }),
})

/** To be spread into a message. It keeps the fields of `others`, and adds nothing if no delay is notable. */
export function loopDelaysField(all: readonly LoopDelay[], others: Tagged): Tagged {
  const delays = all.filter((it) => Math.max(it.delayMs, it.cpuWaitMs) >= notableDelayMs)
  return delays.length === 0 ? others : loopDelaysPrivateField.write({ delays }, others)
}

export function loopDelaysOf(message: Tagged): readonly LoopDelay[] {
  return loopDelaysPrivateField.read(message)?.delays ?? []
}

/** In a BrokerHeartbeat response: test for a CPU limit, because another broker seems to be the only one that is short of CPU time. */
export const cpuProbeRequestField = new PrivateField('CpuProbeRequest', {})
