import { ApiError } from '../api/errors.ts'
import { type AccessMode, accessModeOf, modeForClient } from './access-mode.ts'
import { anonymousCaller, type Caller, userCaller } from './caller.ts'
import { ChangeRunner } from './change-runner.ts'
import { checkHostAcls } from './host-acls.ts'
import { HostCheck } from './host-check.ts'
import type { LoginLifecycleDeps } from './login-lifecycle.ts'
import { addressOf, checkContentType, checkOrigin, type ClientSocket, securityHeaders } from './request-checks.ts'
import { serveSession, type SessionAction } from './session-endpoint.ts'
import { signOnOrigins, signOnView } from './sign-on.ts'

export interface ConsoleAccessDeps extends LoginLifecycleDeps {
  /** Further origins to which the page may connect. */
  readonly siblingOrigins?: () => readonly string[]
}

/**
 * Decides who may use the console and its API, and as which Kafka user (decision 0055). A request gets its user in these steps:
 *
 *  1. `screen` refuses requests from other web sites (host-check.ts, request-checks.ts).
 *  2. The configuration and the client's address decide whether it needs a login (access-mode.ts).
 *  3. `Authenticator` finds the login: a record of the cluster (stored-logins.ts), or credentials in memory (local-logins.ts).
 *  4. The route gets a `Caller`, whose Kafka connections are the user's own, and end with the login (caller.ts).
 *
 * `LoginLifecycle` starts and ends logins, for the routes of session-endpoint.ts. The methods throw or reject with ApiError.
 */
export class ConsoleAccess {
  readonly changes: ChangeRunner
  private readonly deps: ConsoleAccessDeps
  private readonly mode: AccessMode
  private readonly hosts: HostCheck

  constructor(deps: ConsoleAccessDeps) {
    this.deps = deps
    this.mode = accessModeOf(deps)
    this.changes = new ChangeRunner(deps)
    this.hosts = new HostCheck(deps.ports, deps.config)
  }

  /** For every page, asset and API request. Pages hold no data, so they need nothing more. */
  screen(request: Request, socket: ClientSocket): void {
    const refusal = this.hosts.refusalOf(request)
    if (refusal !== null) throw new ApiError(403, 'ACCESS_DENIED', refusal)
    checkOrigin(request, socket)
    checkContentType(request)
  }

  /** For an API request that has passed `screen`. */
  async admit(request: Request, socket: ClientSocket): Promise<Caller> {
    const { deps } = this
    const mode = modeForClient(this.mode, deps.config.console, request, socket)
    const client = { address: addressOf(socket), signal: request.signal }
    if (mode.kind === 'closed') throw new ApiError(403, 'ACCESS_DENIED', mode.reason)
    if (mode.kind === 'anonymous') return anonymousCaller(deps, client, mode.connect)
    const lookup = await mode.authenticator.find(request, client.address)
    if (lookup.kind === 'behind') throw new ApiError(503, 'BROKER_NOT_AVAILABLE', `${lookup.reason} Retry, or use another broker.`)
    if (lookup.kind !== 'valid') {
      const remedy = 'Log in, or send Kafka credentials in an Authorization header (Basic or Bearer).'
      throw new ApiError(401, 'SASL_AUTHENTICATION_FAILED', lookup.reason === null ? remedy : `${lookup.reason} ${remedy}`)
    }
    checkHostAcls(deps.broker(), lookup.login.subject.principal, client.address)
    return userCaller(deps, client, mode.kafka, lookup.login)
  }

  session(action: SessionAction, request: Request, socket: ClientSocket): Promise<Response> {
    const mode = modeForClient(this.mode, this.deps.config.console, request, socket)
    return serveSession(this.deps, mode, action, { request, socket })
  }

  /** The security headers of a response. */
  async headers(isPage: boolean): Promise<Record<string, string>> {
    const { mode, deps } = this
    const signOn = isPage && mode.kind === 'login' ? await signOnView(deps.config.console, await mode.kafka.validator()) : undefined
    return securityHeaders([...(deps.siblingOrigins?.() ?? []), ...(signOn === undefined ? [] : signOnOrigins(signOn))])
  }
}
