// The page's part of OpenID Connect's authorization code flow. A broker redeems the code, so the page never sees a token.
import { type CodeGrant, probeProviderParam, type SessionView, type SignOnView } from '../../src/admin/http/access/session-view.ts'
import { api } from './api.ts'
import { href, navigate } from './router.ts'
import { StorageEntry } from './storage-entry.ts'

const PROBE_TIMEOUT_MS = 5000

/** The console's root is the only address that the provider must know. */
const rootUrl = location.origin + href([])

/** Set while this tab is at the provider. */
const pending = new StorageEntry<{ state: string; verifier: string; returnTo: string; isRenewal: boolean }>(
  'sessionStorage',
  'authorization',
)

/** Set after a logout. The provider's session may remain, and must not admit the next person at this browser. */
export const needsLoginPrompt = new StorageEntry<true>('localStorage', 'logged-out')

const base64Url = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '')
const randomText = (): string => base64Url(crypto.getRandomValues(new Uint8Array(32)))
const sha256 = async (text: string) => base64Url(new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))))

function withQuery(endpoint: string, query: Iterable<[string, string]>): string {
  const url = new URL(endpoint)
  for (const [name, value] of query) url.searchParams.append(name, value)
  return url.href
}

/** Prepares this tab for the provider's response. With `isSilent`, the provider must not show a form, and the code only renews the login. */
export async function authorizationUrl(settings: SignOnView, { isSilent }: { readonly isSilent: boolean }): Promise<string> {
  if (!isSecureContext) throw new Error('Single sign-on needs HTTPS.')
  const endpoint = settings.provider?.authorization_endpoint
  if (endpoint === undefined) throw new Error(settings.problem ?? '')
  const [state, verifier] = [randomText(), randomText()]
  const query = Object.entries({
    client_id: settings.clientId,
    redirect_uri: rootUrl,
    response_type: 'code',
    scope: settings.scope,
    state,
    // The broker derives the same nonce, so it needs no state of its own.
    nonce: await sha256(`odradek-nonce:${verifier}`),
    code_challenge: await sha256(verifier),
    code_challenge_method: 'S256',
  })
  const parameters = new URLSearchParams(settings.parameters)
  if (isSilent) parameters.set('prompt', 'none')
  else if (needsLoginPrompt.read() && !parameters.has('prompt')) parameters.set('prompt', 'login')
  if (!pending.write({ state, verifier, returnTo: location.href, isRenewal: isSilent }))
    throw new Error('Single sign-on needs session storage. Allow site data for the console.')
  return withQuery(endpoint, [...parameters, ...query])
}

/**
 * Removes the provider's response from the address bar, and returns to the view that started the login.
 * Returns undefined if the page was not loaded with a response, and throws if the response has no usable code.
 */
export function takeCodeGrant(): CodeGrant | undefined {
  const started = pending.read()
  pending.remove()
  const { pathname, searchParams: query } = new URL(location.href)
  const code = query.get('code')
  if (pathname !== href([]) || (code === null && !query.has('error'))) return undefined
  navigate(started?.returnTo.startsWith(rootUrl) ? started.returnTo : rootUrl, { replace: true })
  if (started === undefined || query.get('state') !== started.state) throw new Error('This tab did not start the login. Log in again.')
  if (code === null)
    throw new Error(
      `The identity provider refused the login: ${query.get('error_description') ?? 'no description'} (${query.get('error')}).`,
    )
  return { code, verifier: started.verifier, redirectUri: rootUrl, iss: query.get('iss') ?? undefined, isRenewal: started.isRenewal }
}

/**
 * Without CORS, the page learns only that some server has responded, which may be a proxy with an error page. The broker sees the status,
 * but may reach the provider at another address. Both must then succeed.
 */
export async function isProviderUp({ issuer }: SignOnView): Promise<boolean> {
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`
  const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS)
  const probe = (mode: RequestMode) => fetch(url, { mode, cache: 'no-store', signal }).catch(() => null)
  const readable = await probe('cors')
  if (readable !== null) return readable.status < 500
  if ((await probe('no-cors')) === null) return false
  const options = { query: { [probeProviderParam]: true }, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }
  return api<SessionView>('GET', '/session', options).then(
    (view) => view.isProviderUp === true,
    () => false,
  )
}

/** Undefined if the provider has no logout address. */
export function providerLogoutUrl({ provider, clientId, logoutUrl }: SignOnView): string | undefined {
  const query = Object.entries({ client_id: clientId, post_logout_redirect_uri: rootUrl })
  return logoutUrl ?? (provider?.end_session_endpoint && withQuery(provider.end_session_endpoint, query))
}
