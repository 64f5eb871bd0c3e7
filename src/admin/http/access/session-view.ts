import type { ProviderMetadata } from '../../../network/server/oauth/discovery.ts'
import type { CodeGrant } from './code-flow.ts'

export type { CodeGrant }

/** The client repeats a request that gets `tryOtherBroker`, so the broker may refuse a login that only another broker can accept. */
export const retryHeader = 'X-Odradek-Retry'
/** The code of a response with status 409. The broker has not run the request. */
export const tryOtherBroker = 'TRY_OTHER_BROKER'
/** The id of the responding broker. Without it, the page of 0.8.0 repeats a request at another broker. */
export const brokerHeader = 'X-Odradek-Broker'

/**
 * POST logs out, as `DELETE /session` does.
 * It is beside `/session`, because a cookie can be cleared only from the directory that set it, and a proxy may hide the path's prefix.
 */
export const logoutPath = '/logout'

/** With this query parameter set to true, `GET /session` has `isProviderUp`. */
export const probeProviderParam = 'probeProvider'

export type LoginMethod = 'password' | 'token'

export type Credentials = { readonly username: string; readonly password: string } | { readonly token: string }

/** The body of `POST /api/v1/session`. */
export type LoginBody = Credentials | CodeGrant

/** The login of a cookie. It has durations instead of times, because the browser's clock may be wrong. */
export interface LoginView {
  readonly source: 'password' | 'token' | 'provider'
  /** The only broker that accepts the login, if the cluster could not store it. The session's `reason` says why. */
  readonly onlyBroker: number | null
  /** The login ends earlier if it is idle. */
  readonly expiresInMs: number
  /** When to renew the login at the identity provider; 0 means now. Null if a renewal would not extend it. */
  readonly renewAfterMs: number | null
}

export interface SignOnView {
  readonly clientId: string
  readonly scope: string
  /** A query string. */
  readonly parameters: string
  readonly sessionIdleMs: number
  readonly sessionMaxMs: number
  readonly issuer: string
  /** Replaces the provider's `end_session_endpoint`. */
  readonly logoutUrl?: string | undefined
  /** Null if there is a `problem`. */
  readonly provider: ProviderMetadata | null
  readonly problem: string | null
}

/** The response of `/api/v1/session`. */
export interface SessionView {
  /** `open`: the cluster has no users, and this client needs no login. */
  readonly access: 'open' | 'logged-in' | 'login-required' | 'refused'
  readonly user: string | null
  /** These three come from a token. The groups are principals, such as `Group:ops`. */
  readonly displayName?: string | undefined
  readonly groups?: readonly string[] | undefined
  readonly groupsProblem?: string | undefined
  readonly signOn?: SignOnView | undefined
  /** Only after `probeProviderParam`: whether the identity provider has just responded to the broker. */
  readonly isProviderUp?: boolean | undefined
  readonly methods: readonly LoginMethod[]
  readonly readOnly: boolean
  /** Why the client is refused, its cookie is not accepted, or its login holds on one broker only. */
  readonly reason: string | null
  readonly login?: LoginView | undefined
  /** Only after a logout. `pending`: other brokers may still accept the login. */
  readonly logout?: 'ended' | 'pending' | undefined
}

/** A random value for each change that the page sends. A node applies a change with the same value only once. */
export const changeIdHeader = 'x-odradek-change-id'
