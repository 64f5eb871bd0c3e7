import type { Credentials, SessionView } from '../../src/admin/http/access/session-view.ts'
import { api, type ApiError, toApiError, unauthorized } from './api.ts'
import { failedAttempts } from './events.ts'
import { href, navigate } from './router.ts'
import { Store, useStore } from './store.ts'

/** Undefined until the node has responded. */
export const session = new Store<SessionView | undefined>(undefined)
export const sessionError = new Store<ApiError | undefined>(undefined)

export const useReadOnly = (): boolean => useStore(session)?.readOnly ?? false

export function loadSession(): void {
  api<SessionView>('GET', '/session').then(
    (view) => session.set(view),
    (error: unknown) => sessionError.set(toApiError(error)),
  )
}

/** Loads the session, and again whenever it may have ended. */
export function watchSession(): void {
  loadSession()
  unauthorized.subscribe(() => session.value?.access !== 'login-required' && loadSession())
  // EventSource does not reveal the status of a failed request.
  failedAttempts.subscribe(() => session.value?.access === 'logged-in' && loadSession())
}

export async function logIn(credentials: Credentials): Promise<void> {
  session.set(await api<SessionView>('POST', '/session', { body: credentials }))
}

export async function logOut(): Promise<void> {
  session.set(await api<SessionView>('DELETE', '/session'))
  // The next user may lack the permission for the current view.
  navigate(href([]))
}
