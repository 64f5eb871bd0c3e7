import type { Millis } from '../../base/units.ts'

/** One sample can double an estimate and add this much, so a single stall of either side hardly delays the next failover. */
const stepMs: Millis = 50
const roundTripMsMax: Millis = 2_000

/** Estimates the network's round-trip time to each address. */
export class RoundTrips {
  private readonly byAddress = new Map<string, Millis>()
  private latestMs: Millis = 0

  /** A new address is assumed to be as far away as the one that was measured last. */
  to(address: string): Millis {
    return this.byAddress.get(address) ?? this.latestMs
  }

  /** Any response is an upper bound. Only one that `isImmediate`, for which the broker waits for nothing, can raise the estimate. */
  onResponse(address: string, elapsedMs: Millis, isImmediate: boolean): void {
    if (!isImmediate && elapsedMs >= this.to(address)) return
    this.latestMs = Math.min(elapsedMs, 2 * (this.byAddress.get(address) ?? Infinity) + stepMs, roundTripMsMax)
    this.byAddress.set(address, this.latestMs)
  }
}
