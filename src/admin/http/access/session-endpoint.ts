import type { Millis, Timestamp } from '../../../base/units.ts'
import { ApiError } from '../api/errors.ts'
import type { AccessMode } from './access-mode.ts'
import { loginInBody } from './credentials.ts'
import type { Login, Lookup } from './login.ts'
import { setCookie } from './login-cookie.ts'
import { type LoginLifecycleDeps, notStoredCauses } from './login-lifecycle.ts'
import { addressOf, type ClientSocket, isFromPage } from './request-checks.ts'
import { type LoginView, probeProviderParam, type SessionView } from './session-view.ts'
import { signOnView } from './sign-on.ts'

export type SessionAction = 'describe' | 'log-in' | 'log-out'

type LoginMode = Extract<AccessMode, { kind: 'login' }>

/** The page renews a provider's login after this part of its lifetime, which leaves time for further attempts. */
const renewalFraction = 1 / 3

/** Serves the routes whose caller needs no login. Rejects with ApiError. */
export async function serveSession(
  deps: LoginLifecycleDeps,
  mode: AccessMode,
  action: SessionAction,
  { request, socket }: { readonly request: Request; readonly socket: ClientSocket },
): Promise<Response> {
  const readOnly = deps.config.console.isReadOnly
  if (mode.kind !== 'login') {
    const reason = mode.kind === 'closed' ? mode.reason : null
    if (action !== 'log-in')
      return Response.json({
        access: reason === null ? 'open' : 'refused',
        user: null,
        methods: [],
        readOnly,
        reason,
      } satisfies SessionView)
    if (reason !== null) throw new ApiError(403, 'ACCESS_DENIED', reason)
    throw new ApiError(400, 'INVALID_REQUEST', 'The cluster does not use SASL, so the console needs no login.')
  }
  const address = addressOf(socket)
  const validator = await mode.kafka.validator()
  const signOn = await signOnView(deps.config.console, validator)
  const loggedOut: SessionView = { access: 'login-required', user: null, signOn, methods: mode.kafka.methods, readOnly, reason: null }
  const respond = (view: Partial<SessionView>, headers: Record<string, string> = {}): Response =>
    Response.json({ ...loggedOut, ...view }, { headers })
  if (action === 'describe') {
    const probes = signOn !== undefined && new URL(request.url).searchParams.get(probeProviderParam) === 'true'
    const isProviderUp = probes ? await validator?.probe?.isUp() : undefined
    const lookup = await findForView(mode, request, address)
    return respond({ isProviderUp, ...(lookup.kind === 'valid' ? userView(deps, lookup.login) : { reason: lookup.reason }) })
  }
  if (action === 'log-out')
    return respond({ logout: await mode.lifecycle.logOut(request, address) }, { 'Set-Cookie': setCookie(request, socket, null) })
  const { login, cookie } = await mode.lifecycle.logIn(request, await loginInBody(request), address)
  return respond(userView(deps, login), cookie === null ? {} : { 'Set-Cookie': setCookie(request, socket, cookie) })
}

/** A refused Authorization header in a request of the page belongs to a proxy. The user then needs the login form. */
function findForView({ authenticator }: LoginMode, request: Request, address: string): Promise<Lookup> {
  return authenticator.find(request, address).catch((error: unknown) => {
    const isRefusal = error instanceof ApiError && error.status < 500 && error.status !== 409
    if (isRefusal && isFromPage(request)) return { kind: 'none', reason: null }
    throw error
  })
}

function userView({ config, ports }: LoginLifecycleDeps, login: Login): Partial<SessionView> {
  const { subject, storage } = login
  const { name, displayName, groups } = subject.principal
  const user = { user: name, displayName, groups: groups && [...groups], groupsProblem: subject.groupsProblem ?? undefined }
  if (storage === 'header') return { access: 'logged-in', ...user }
  const view = { source: subject.source, ...durationsOf(login, ports.clock.wall(), config.console.sessionMaxMs) }
  if (storage === 'stored') return { access: 'logged-in', ...user, login: { ...view, onlyBroker: null } }
  const reason = `The login holds only on broker ${config.nodeId}, because ${notStoredCauses[storage]}.`
  return { access: 'logged-in', ...user, login: { ...view, onlyBroker: config.nodeId }, reason }
}

function durationsOf({ subject, times }: Login, now: Timestamp, sessionMaxMs: Millis): Pick<LoginView, 'expiresInMs' | 'renewAfterMs'> {
  const { startedAt, renewedAt, expiresAt } = times
  const until = (time: Timestamp): Millis => Math.max(0, Math.round(time - now))
  const isRenewable = subject.source === 'provider' && expiresAt < startedAt + sessionMaxMs
  return { expiresInMs: until(expiresAt), renewAfterMs: isRenewable ? until(renewedAt + (expiresAt - renewedAt) * renewalFraction) : null }
}
