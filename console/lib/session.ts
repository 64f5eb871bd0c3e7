// The login of this browser. Its secret is in a cookie that scripts cannot read, so the page only shows what the brokers report.
import { type LoginBody, logoutPath, type SessionView, type SignOnView } from '../../src/admin/http/access/session-view.ts'
import { api, type ApiError, toApiError, unauthorized } from './api.ts'
import { connection } from './events.ts'
import { PATH_PREFIX } from './path-prefix.ts'
import { href, navigate } from './router.ts'
import { authorizationUrl, isProviderUp, needsLoginPrompt, providerLogoutUrl, takeCodeGrant } from './sign-on.ts'
import { StorageEntry } from './storage-entry.ts'
import { Store, useStore } from './store.ts'

/** Undefined until the node has responded. */
export const session = new Store<SessionView | undefined>(undefined)
export const sessionError = new Store<ApiError | undefined>(undefined)
/** Why the latest login or renewal at the identity provider failed. */
export const signOnProblem = new Store<string | undefined>(undefined)
/** The result of this tab's logout, until the next login. */
export const lastLogout = new Store<{ readonly isPending: boolean; readonly provider: SignOnView | undefined } | undefined>(undefined)

export const useReadOnly = (): boolean => useStore(session)?.readOnly ?? false

/** The session, if it is known to come from a token. */
export function useTokenUser(): SessionView | undefined {
  const view = useStore(session)
  const hasToken = view?.login === undefined ? (view?.displayName ?? view?.groups) !== undefined : view.login.source !== 'password'
  return hasToken ? view : undefined
}

/** Announces logins and logouts to the other tabs, which share the cookie. */
const otherTabs = new BroadcastChannel(`odradek.session${PATH_PREFIX}`)
let loading: AbortController | undefined

function accept(view: SessionView): void {
  // A late response must not undo a login or a logout.
  loading?.abort()
  loading = undefined
  if (view.access === 'logged-in') lastLogout.set(undefined)
  session.set(view)
}

/** Does nothing while an earlier request is in progress, since the retries of that request can take seconds. */
export function loadSession(): void {
  if (loading !== undefined) return
  const { signal } = (loading = new AbortController())
  api<SessionView>('GET', '/session', { signal }).then(
    (view) => signal.aborted || accept(view),
    (error: unknown) => {
      if (signal.aborted) return
      loading = undefined
      sessionError.set(toApiError(error))
    },
  )
}

/** Replaces a request in progress, which may have had an earlier cookie or may never get a response. */
function reloadSession(): void {
  loading?.abort()
  loading = undefined
  loadSession()
}

async function completeSignOn(): Promise<void> {
  const grant = takeCodeGrant()
  if (grant === undefined) return
  await logIn(grant)
  needsLoginPrompt.remove()
}

/** Completes a login at the identity provider. Then loads the session, and again whenever it may have changed. */
export async function watchSession(): Promise<void> {
  await completeSignOn().catch(showSignOnProblem)
  if (session.value === undefined) loadSession()
  unauthorized.subscribe(() => session.value?.access !== 'login-required' && loadSession())
  // A broker closes the stream when the login ends.
  connection.subscribe(() => connection.value === 'lost' && session.value?.access === 'logged-in' && reloadSession())
  otherTabs.addEventListener('message', reloadSession)
  document.addEventListener('visibilitychange', () => document.hidden || reloadSession())
}

const showSignOnProblem = (error: unknown): void => signOnProblem.set(toApiError(error).message)

/** Leaves for the provider's login page. */
export function startSignOn(): void {
  const leave = async () => {
    const known = session.value?.signOn
    // The broker may have reached the provider since the page was loaded.
    const settings = known?.provider ? known : ((await api<SessionView>('GET', '/session')).signOn ?? known)
    if (settings !== undefined) location.assign(await authorizationUrl(settings, { isSilent: false }))
  }
  leave().catch(showSignOnProblem)
}

export async function logIn(body: LoginBody): Promise<void> {
  const view = await api<SessionView>('POST', '/session', { body })
  // The pages of releases up to 0.7.0 left the encrypted password here.
  new StorageEntry('localStorage', 'ticket').remove()
  signOnProblem.set(undefined)
  accept(view)
  otherTabs.postMessage(null)
}

export async function logOut(): Promise<void> {
  const { login, signOn } = session.value ?? {}
  const isProviders = login?.source === 'provider'
  // Other tabs can offer the next login before this one has its response.
  if (isProviders) needsLoginPrompt.write(true)
  const view = await api<SessionView>('POST', logoutPath)
  signOnProblem.set(undefined)
  lastLogout.set({ isPending: view.logout !== 'ended', provider: isProviders ? signOn : undefined })
  accept(view)
  otherTabs.postMessage(null)
  // The next user may lack the permission for the current view.
  navigate(href([]))
  await maybeLogOutAtProvider()
}

/** The page stays, with a link, if it must warn of a pending logout or the provider is down. */
async function maybeLogOutAtProvider(): Promise<void> {
  const logout = lastLogout.value
  if (logout?.provider === undefined || logout.isPending) return
  const url = providerLogoutUrl(logout.provider)
  // The user may have logged in again during the check.
  if (url !== undefined && (await isProviderUp(logout.provider)) && lastLogout.value === logout) location.replace(url)
}
