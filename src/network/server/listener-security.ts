import type { Requester } from '../security/acls/authorizer.ts'
import type { SaslListener } from './sasl-listener.ts'
import type { ScramLogins } from './scram-logins.ts'
import type { ListenerConnectionRate } from './throttling/connection-rates.ts'
import type { NodeQuotas } from './throttling/request-throttle.ts'

/** A listener's authentication, authorization and quotas. A stage that is absent costs nothing. */
export interface ListenerSecurity {
  readonly sasl?: SaslListener
  /** Shared by the listeners of a broker or controller. */
  readonly scramLogins?: ScramLogins
  readonly connectionRate?: ListenerConnectionRate
  readonly quotas?: NodeQuotas
  /** Whether a peer with the client id of a node may exceed the connection limits. By default, the client id is enough. */
  readonly isNode?: (peer: Requester) => boolean
}
