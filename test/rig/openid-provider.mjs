// npm's oidc-provider on the loopback. It logs in one user without a form, and tests change its behaviour through `settings`.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import Provider from 'oidc-provider'

const weekSeconds = 7 * 24 * 3600
const defaults = {
  user: 'u1',
  audience: 'odradek',
  format: /** @type {'jwt' | 'opaque'} */ ('jwt'),
  groups: /** @type {string[] | undefined} */ (['ops']),
  /** `failing` stands for a proxy whose provider is down. Its error page has no CORS headers. */
  state: /** @type {'up' | 'down' | 'hanging' | 'failing'} */ ('up'),
  hasCors: true,
}

/** @param {string} consoleUrl the registered return address */
export async function startOpenIdProvider(consoleUrl) {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const issuer = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`
  const settings = { ...defaults }
  const resource = 'urn:odradek'
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'console',
        token_endpoint_auth_method: 'none',
        id_token_signed_response_alg: 'ES256',
        grant_types: ['authorization_code'],
        redirect_uris: [consoleUrl],
        post_logout_redirect_uris: [consoleUrl],
      },
    ],
    jwks: { keys: [generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' })] },
    cookies: { keys: ['test'] },
    claims: { openid: ['sub'], profile: ['name'] },
    ttl: {
      AccessToken: 300,
      ...Object.fromEntries(['IdToken', 'Grant', 'Session', 'Interaction'].map((it) => [it, weekSeconds])),
    },
    clientBasedCORS: (_, origin) => origin === new URL(consoleUrl).origin,
    findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    extraTokenClaims: () => ({ preferred_username: '<b>alice', groups: settings.groups }),
    // The default pages load fonts from the internet.
    renderError: (context, error) => void (context.body = JSON.stringify(error)),
    features: {
      devInteractions: { enabled: false },
      rpInitiatedLogout: {
        logoutSource: (context, form) =>
          void (context.body = `${form}<button form="op.logoutForm" name="logout" value="yes">End session</button>`),
      },
      resourceIndicators: {
        getResourceServerInfo: () => ({
          scope: '',
          audience: settings.audience,
          accessTokenFormat: settings.format,
          jwt: { sign: { alg: 'ES256' } },
        }),
      },
    },
  })
  /** @type {any[]} the responses of the token endpoint */
  const issued = []
  /** The `prompt` of each authorization request, and the number of logins that had no session at the provider or ignored it. */
  const seen = { prompts: /** @type {(string | null)[]} */ ([]), logins: 0 }
  provider.on('grant.success', (context) => issued.push(context.body))
  const logIn = async (request, response) => {
    seen.logins += 1
    const grant = new provider.Grant({ accountId: settings.user, clientId: 'console' })
    grant.addOIDCScope('openid profile')
    await provider.interactionFinished(request, response, { login: { accountId: settings.user }, consent: { grantId: await grant.save() } })
  }
  const serve = provider.callback()
  server.on('request', (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', issuer)
    if (pathname === '/auth') seen.prompts.push(searchParams.get('prompt'))
    if (settings.state === 'down') response.destroy()
    if (settings.state === 'failing') response.writeHead(503).end('Service Unavailable')
    if (!settings.hasCors) {
      const setHeader = response.setHeader.bind(response)
      response.setHeader = (name, value) => (/^access-control-/i.test(name) ? response : setHeader(name, value))
    }
    if (settings.state === 'up') void (request.url?.startsWith('/interaction/') ? logIn : serve)(request, response)
  })
  return {
    issuer,
    resource,
    settings,
    issued,
    seen,
    reset() {
      if (settings.state === 'hanging') server.closeAllConnections()
      Object.assign(settings, defaults)
      Object.assign(seen, { prompts: [], logins: 0 })
    },
    stop: () => server.close().closeAllConnections(),
  }
}
