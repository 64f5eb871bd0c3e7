import { createHash } from 'node:crypto'
import type { JWTPayload } from 'jose'
import { jsonObjectOf } from '../../../base/json.ts'
import { printable, truncated } from '../../../base/log-text.ts'
import { type HttpRequest, type HttpResponse, NetworkError, type Ports } from '../../../base/ports.ts'
import type { Timestamp } from '../../../base/units.ts'
import type { ConsoleConfig, SignOnConfig } from '../../../config/server-config.ts'
import { signOnKeys } from '../../../config/tables/sign-on.ts'
import { RefusalLimiter } from '../../../network/server/audit/refusal-limiter.ts'
import { providerRequest } from '../../../network/server/oauth/discovery.ts'
import { idTokenIssuers, idTokenProblem } from '../../../network/server/oauth/id-token.ts'
import type { JwtValidator, TokenRefusal } from '../../../network/server/oauth/jwt-validator.ts'
import type { TokenPrincipal } from '../../../network/server/oauth/token-principal.ts'
import { ApiError } from '../api/errors.ts'

export const pendingCodesMax = 32
const codeCharsMax = 8_192
const providerErrorCharsMax = 400

/** The provider's response to the page, with the values that the page chose for its authorization request. */
export interface CodeGrant {
  readonly code: string
  /** PKCE's code verifier (RFC 7636). The nonce is derived from it. */
  readonly verifier: string
  readonly redirectUri: string
  /** RFC 9207. */
  readonly iss?: string | undefined
  /** The page got the code without an action of its user, so the code may only renew the request's login. */
  readonly isRenewal?: boolean | undefined
}

export interface Redeemed extends TokenPrincipal {
  /** For a login that the cluster cannot store. Null if the listener would not accept the access token as this user. */
  readonly bearer: { readonly token: string; readonly expiresAt: Timestamp } | null
}

const refused = (cause: string) => new ApiError(401, 'SASL_AUTHENTICATION_FAILED', `The login failed: ${cause}.`)
const unavailable = (cause: string) => new ApiError(503, 'BROKER_NOT_AVAILABLE', `The login cannot be completed: ${cause}.`)
const invalid = (message: string) => new ApiError(400, 'INVALID_REQUEST', message)

/**
 * Completes OpenID Connect's authorization code flow, which the page has started. It keeps no state of a login, so any broker can complete it.
 * A code works only once, so a request to the token endpoint is never repeated.
 */
export class CodeFlow {
  private readonly ports: Pick<Ports, 'clock' | 'log' | 'http'>
  private readonly signOn: SignOnConfig | null
  private readonly failures: RefusalLimiter
  private pending = 0

  constructor(ports: CodeFlow['ports'], config: ConsoleConfig) {
    this.ports = ports
    this.signOn = config.signOn
    this.failures = new RefusalLimiter(ports, 'failed console logins through the identity provider')
  }

  /** Rejects with ApiError: 400 for bad input, 401 if refused, 429 before the code is used, 503 without provider or keys. Logs failures. */
  async redeem(validator: JwtValidator, grant: CodeGrant, { host, address }: { host: string; address: string }): Promise<Redeemed> {
    this.pending += 1
    try {
      if (this.pending > pendingCodesMax)
        throw new ApiError(429, 'TOO_MANY_REQUESTS', 'Too many logins are in progress. Try again in a few seconds.')
      checkGrant(grant, host)
      return await this.complete(validator, grant)
    } catch (thrown) {
      const error =
        thrown instanceof NetworkError ? unavailable(`the broker's request to the identity provider failed: ${thrown.message}`) : thrown
      if (error instanceof ApiError && this.failures.admit())
        this.ports.log.write('warn', 'console-login-failed', `Failed console login from ${address}. ${printable(error.message)}`, {
          address,
        })
      throw error
    } finally {
      this.pending -= 1
    }
  }

  private async complete(validator: JwtValidator, grant: CodeGrant): Promise<Redeemed> {
    const { signOn } = this
    const { clock, http } = this.ports
    const { settings, metadata } = validator
    if (signOn === null || metadata === null || http === undefined) throw invalid('This broker is not configured for single sign-on.')
    const { published, tokenUrl, needsSecretInForm } = await metadata.get()
    if (tokenUrl === undefined) throw unavailable('the OpenID configuration has no token endpoint')
    if (grant.iss === undefined ? published.authorization_response_iss_parameter_supported : grant.iss !== published.issuer)
      throw refused(`the "iss" parameter of the provider's response must be ${published.issuer}`)

    const response = await http.fetch({ ...providerRequest(settings, tokenUrl), ...tokenRequest(signOn, grant, needsSecretInForm) })
    const { idToken, accessToken } = tokensOf(response, signOn)
    const { claims } = accepted('ID', await validator.verifiedClaims(idToken, idTokenIssuers(published.issuer)))
    const request = { clientId: signOn.clientId, nonce: nonceOf(grant.verifier), parameters: new URLSearchParams(signOn.parameters) }
    const problem = idTokenProblem(claims, request, clock.wall(), settings.clockSkewSeconds * 1000)
    if (problem !== null) throw refused(`the ID token is refused: ${problem}`)

    // The subjects of the two tokens are not compared, because they differ with Okta.
    const { principal, groupsProblem } =
      signOn.token === 'id' ? userOfIdToken(validator, claims) : await userOfAccessToken(validator, accessToken)
    const bearer = await validator.validate(accessToken)
    const isUsable = !('cause' in bearer) && bearer.principal.name === principal.name && clock.wall() < bearer.expiresAt
    return { principal, groupsProblem, bearer: isUsable ? { token: accessToken, expiresAt: bearer.expiresAt } : null }
  }
}

/** The page derives the same value. */
function nonceOf(verifier: string): string {
  return createHash('sha256').update(`odradek-nonce:${verifier}`).digest('base64url')
}

/** The address must be the console's own, so that a code that the provider sent to another site is useless here. */
function checkGrant({ code, verifier, redirectUri }: CodeGrant, host: string): void {
  if (code === '' || code.length > codeCharsMax) throw invalid(`The code must have 1 to ${codeCharsMax} characters.`)
  if (!/^[\w.~-]{43,128}$/.test(verifier)) throw invalid('The verifier must have 43 to 128 letters, digits or the characters "-._~".')
  const originOf = (url: string) => (URL.canParse(url) ? new URL(url).origin : null)
  const origin = originOf(redirectUri)
  if (origin === null || ![`https://${host}`, `http://${host}`].map(originOf).includes(origin))
    throw invalid("The redirect URI must be the console's own address. A proxy must pass the Host header on unchanged.")
}

function tokenRequest(
  signOn: SignOnConfig,
  grant: CodeGrant,
  needsSecretInForm: boolean,
): Pick<HttpRequest, 'method' | 'headers' | 'body'> {
  const { clientId, clientSecret, parameters } = signOn
  const { code, redirectUri, verifier } = grant
  const form = new URLSearchParams({ grant_type: 'authorization_code', code, redirect_uri: redirectUri, code_verifier: verifier })
  const headers: Record<string, string> = { 'content-type': 'application/x-www-form-urlencoded' }
  // RFC 8707 repeats `resource` in the token request.
  for (const it of new URLSearchParams(parameters).getAll('resource')) form.append('resource', it)
  if (clientSecret === null) {
    form.set('client_id', clientId)
    // Microsoft Entra ID requires this header for a single-page application, and refuses it for any other client.
    headers['origin'] = new URL(redirectUri).origin
  } else if (needsSecretInForm) {
    form.set('client_id', clientId)
    form.set('client_secret', clientSecret)
  } else {
    headers['authorization'] = `Basic ${basicCredentials(clientId, clientSecret)}`
  }
  return { method: 'POST', headers, body: form.toString() }
}

/** RFC 6749, section 2.3.1. */
function basicCredentials(clientId: string, secret: string): string {
  return Buffer.from([clientId, secret].map(encodeURIComponent).join(':')).toString('base64')
}

/** Anybody can cause a provider's error message, which may quote the request. */
function withoutSecret(text: string, { clientId, clientSecret: secret }: SignOnConfig): string {
  if (secret === null) return text
  const inForm = new URLSearchParams({ '': secret }).toString().slice('='.length)
  const encodings = [basicCredentials(clientId, secret), inForm, encodeURIComponent(secret), secret]
  return encodings.reduce((rest, it) => rest.replaceAll(it, '[hidden]'), text)
}

function tokensOf({ status, body }: HttpResponse, signOn: SignOnConfig): { idToken: string; accessToken: string } {
  const { id_token: idToken, access_token: accessToken, error, error_description: description } = jsonObjectOf(body) ?? {}
  if (typeof error === 'string' && status < 500 && status !== 429) {
    const safe = withoutSecret(typeof description === 'string' ? `${description} (${error})` : error, signOn)
    const remedy = /^(?:invalid|unauthorized)_client$/.test(error) ? `; check ${signOnKeys.clientSecret.name}` : ''
    throw refused(`the identity provider refused the code: ${printable(truncated(safe, providerErrorCharsMax))}${remedy}`)
  }
  if (status !== 200) throw unavailable(`the identity provider's token endpoint responded with HTTP status ${status}`)
  if (typeof idToken !== 'string' || typeof accessToken !== 'string')
    throw refused("the identity provider's response lacks the ID token or the access token")
  return { idToken, accessToken }
}

function userOfIdToken(validator: JwtValidator, claims: JWTPayload): TokenPrincipal {
  // With many providers, users can enter any address. Cognito sends the flag as a string.
  if (validator.settings.subClaimName === 'email' && claims['email_verified'] !== true && claims['email_verified'] !== 'true')
    throw refused('the ID token is refused: the user name is an email address that the provider has not verified (email_verified)')
  return accepted('ID', validator.identityOf(claims))
}

/** Unlike `validate`, it does not test for an ID token: the provider has said which token this is. */
async function userOfAccessToken(validator: JwtValidator, token: string): Promise<TokenPrincipal> {
  if (token.split('.').length !== 3)
    throw refused(`the access token is opaque or encrypted; let the provider issue a signed JWT, or set ${signOnKeys.token.name}=id`)
  const { claims } = accepted('access', await validator.verifiedClaims(token))
  return accepted('access', validator.audienceRefusal(claims) ?? validator.identityOf(claims))
}

function accepted<T extends object>(kind: 'ID' | 'access', result: T | TokenRefusal): T {
  if (!('cause' in result)) return result
  throw result.lacksKeys ? unavailable(result.cause) : refused(`the ${kind} token is refused: ${result.cause}`)
}
