import type { ListenerConnectionRate } from './throttling/connection-rates.ts'
import type { NodeQuotas } from './throttling/request-throttle.ts'

/** A listener's authentication, authorization and quotas. A stage that is absent costs nothing. */
export interface ListenerSecurity {
  readonly connectionRate?: ListenerConnectionRate
  readonly quotas?: NodeQuotas
}
