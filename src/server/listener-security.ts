import type { SaslListener } from './sasl-listener.ts'
import type { ListenerConnectionRate } from './throttling/connection-rates.ts'
import type { NodeQuotas } from './throttling/request-throttle.ts'

/** A listener's authentication, authorization and quotas. A stage that is absent costs nothing. */
export interface ListenerSecurity {
  readonly sasl?: SaslListener
  readonly connectionRate?: ListenerConnectionRate
  readonly quotas?: NodeQuotas
}
