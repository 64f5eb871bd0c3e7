import { type Clock, type Http, type HttpRequest, NetworkError } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'

/** Callers need no login, so they cause at most one request to the identity provider in this time. */
export const probeIntervalMsMin: Millis = 1_000

/** Finds out whether the identity provider is up. Callers share a request, but only one that starts after their call. */
export class ProviderProbe {
  private readonly ports: { readonly clock: Clock; readonly http: Http }
  private readonly request: HttpRequest
  private next: Promise<boolean> | null = null
  private notBefore: Millis = -Infinity

  constructor(ports: ProviderProbe['ports'], request: HttpRequest) {
    this.ports = ports
    this.request = request
  }

  isUp(): Promise<boolean> {
    return (this.next ??= this.probe())
  }

  private async probe(): Promise<boolean> {
    const { clock, http } = this.ports
    await sleep(clock, Math.max(0, this.notBefore - clock.mono()))
    this.next = null
    this.notBefore = clock.mono() + probeIntervalMsMin
    try {
      return (await http.fetch(this.request)).status < 500
    } catch (error) {
      if (error instanceof NetworkError) return false
      throw error
    }
  }
}
