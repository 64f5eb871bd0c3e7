import type { Connection } from '../base/ports.ts'
import type { Principal } from '../security/principal.ts'

/** A listener's authentication, authorization and quotas. A stage that is absent costs nothing. */
export interface ListenerSecurity {
  /** The principal with which a connection starts, such as the subject of its certificate. By default, `User:ANONYMOUS`. */
  readonly initialPrincipal?: (connection: Connection) => Principal
}
