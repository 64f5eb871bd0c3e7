import type { Connection } from '../base/ports.ts'
import type { Principal } from '../security/principal.ts'
import type { ListenerConnectionRate } from './throttling/connection-rates.ts'
import type { NodeQuotas } from './throttling/request-throttle.ts'

/** A listener's authentication, authorization and quotas. A stage that is absent costs nothing. */
export interface ListenerSecurity {
  readonly connectionRate?: ListenerConnectionRate
  readonly quotas?: NodeQuotas
  /** The principal with which a connection starts, such as the subject of its certificate. By default, `User:ANONYMOUS`. */
  readonly initialPrincipal?: (connection: Connection) => Principal
}
