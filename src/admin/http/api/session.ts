// Logging in and out. ConsoleAccess serves these routes itself, because their caller has no session.
import * as v from 'valibot'
import type { SessionAction } from '../access/session-endpoint.ts'
import { type LoginBody, logoutPath, probeProviderParam, type SessionView } from '../access/session-view.ts'
import { described, type Route } from './route.ts'

const loginBody: v.GenericSchema<LoginBody> = v.union([
  v.object({ username: v.string(), password: v.string() }),
  v.object({ token: v.string() }),
  v.object({ code: v.string(), verifier: v.string(), redirectUri: v.string(), iss: v.optional(v.string()) }),
])

const url = v.optional(v.string())
const provider = v.object({
  issuer: v.string(),
  authorization_endpoint: url,
  token_endpoint: url,
  revocation_endpoint: url,
  end_session_endpoint: url,
  authorization_response_iss_parameter_supported: v.boolean(),
  id_token_signing_alg_values_supported: v.array(v.string()),
})
const signOn = v.object({
  clientId: v.string(),
  scope: v.string(),
  parameters: v.string(),
  sessionIdleMs: v.number(),
  sessionMaxMs: v.number(),
  issuer: v.string(),
  logoutUrl: v.optional(v.string()),
  provider: v.nullable(provider),
  problem: v.nullable(v.string()),
})

const login = v.object({
  source: v.picklist(['password', 'token', 'provider']),
  onlyBroker: described(v.nullable(v.number()), 'The only broker that accepts the cookie, if the cluster could not store the login.'),
  expiresInMs: v.number(),
  renewAfterMs: described(v.nullable(v.number()), 'When to renew the login at the identity provider.'),
})

const response = v.object({
  access: v.picklist(['open', 'logged-in', 'login-required', 'refused']),
  user: v.nullable(v.string()),
  displayName: described(v.optional(v.string()), "The name in the user's token."),
  groups: described(v.optional(v.array(v.string())), "The groups in the user's token, such as `Group:ops`."),
  groupsProblem: described(v.optional(v.string()), 'Why groups may be missing.'),
  signOn: described(v.optional(signOn), 'The settings for a login through OpenID Connect, if it is enabled.'),
  isProviderUp: described(
    v.optional(v.boolean()),
    `With \`${probeProviderParam}\`: whether the identity provider has responded to the broker.`,
  ),
  methods: v.array(v.picklist(['password', 'token'])),
  readOnly: v.boolean(),
  reason: v.nullable(v.string()),
  login: described(v.optional(login), "The cookie's login."),
  logout: described(
    v.optional(v.picklist(['ended', 'pending'])),
    'After a logout. If `pending`, other brokers may still accept the cookie.',
  ),
}) satisfies v.GenericSchema<unknown, SessionView>

function serving(action: SessionAction): Pick<Route, 'path' | 'response' | 'respond'> {
  return { path: '/session', response, respond: ({ access, http }) => access.session(action, http.req.raw, http.env.incoming.socket) }
}

export const sessionRoutes: readonly Route[] = [
  {
    ...serving('describe'),
    id: 'getSession',
    method: 'GET',
    summary: "Describe the caller's access",
    query: v.object({
      [probeProviderParam]: described(v.optional(v.picklist(['true', 'false'])), 'Check that the identity provider is up.'),
    }),
  },
  {
    ...serving('log-in'),
    id: 'logIn',
    method: 'POST',
    summary: 'Log in with Kafka credentials or an authorization code, and get a session cookie',
    body: loginBody,
  },
  { ...serving('log-out'), id: 'logOut', method: 'DELETE', summary: 'End the login on all brokers' },
  {
    ...serving('log-out'),
    id: 'endLogin',
    method: 'POST',
    path: logoutPath,
    summary: 'End the login on all brokers, as `DELETE /session` does',
  },
]
