import type * as Jose from 'jose'
import type { JWTPayload, JWTVerifyGetKey, JWTVerifyOptions } from 'jose'
import { jsonObjectOf } from '../../../base/json.ts'
import { messageOf } from '../../../base/log-text.ts'
import { type Http, NetworkError, type Ports } from '../../../base/ports.ts'
import { type Loaded, RefreshedValue } from '../../../base/refreshed-value.ts'
import { type Millis, NEVER, type Timestamp } from '../../../base/units.ts'
import type { OAuthValidatorSettings } from '../../../config/oauth-settings.ts'

export type Validation = { readonly user: string; readonly expiresAt: Timestamp } | { readonly cause: string }

export type ValidatorPorts = Pick<Ports, 'clock' | 'log'> & { readonly http: Http }

/** Public-key signatures only: with `none` or an HMAC, anyone who knows the public keys could sign a token. */
const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']
const keySetBytesMax = 1024 * 1024
/** Tokens with an unknown key id cause at most one request to the identity provider in this time. */
export const refetchIntervalMsMin: Millis = 5_000

/**
 * Validates the JWTs of one listener against the identity provider's key set (KIP-768). The signature and the expiry are
 * always checked. Keys come only from the configured URL, never from a token's header. They stay in use while the provider is unreachable.
 */
export class JwtValidator {
  private readonly jose: typeof Jose
  private readonly ports: ValidatorPorts
  private readonly settings: OAuthValidatorSettings
  private readonly keys: RefreshedValue<JWTVerifyGetKey>
  private refetch: { readonly at: Millis; readonly done: Promise<void> } | null = null
  private loggedProblem: string | null = null

  /** Starts to fetch the keys, so that a wrong URL is logged at start-up. */
  constructor(jose: typeof Jose, ports: ValidatorPorts, settings: OAuthValidatorSettings) {
    this.jose = jose
    this.ports = ports
    this.settings = settings
    this.keys = new RefreshedValue(ports.clock, settings.endpoint, () => this.loadKeys())
    void this.keys.refresh()
    if (settings.issuer === null) this.warnOfUnverified('issuer')
    if (settings.audiences.length === 0) this.warnOfUnverified('audience')
  }

  /** Never rejects. A cause contains no part of the token. */
  async validate(token: string): Promise<Validation> {
    try {
      return this.identityOf(await this.verify(token))
    } catch (error) {
      if (error instanceof NetworkError) return { cause: `the signing keys are not available: ${error.message}` }
      // jose quotes unknown header parameters in this error, and throws TypeError for an unusable key.
      if (error instanceof this.jose.errors.JOSENotSupported) return { cause: 'the token has an unsupported header' }
      return { cause: `the token is invalid: ${messageOf(error)}` }
    }
  }

  private async verify(token: string): Promise<JWTPayload> {
    try {
      return await this.verifyWithKnownKeys(token)
    } catch (error) {
      // The provider may have rotated its keys.
      if (!(error instanceof this.jose.errors.JWKSNoMatchingKey)) throw error
      const now = this.ports.clock.mono()
      if (this.refetch === null || now - this.refetch.at >= refetchIntervalMsMin) this.refetch = { at: now, done: this.keys.refresh() }
      await this.refetch.done
      return this.verifyWithKnownKeys(token)
    }
  }

  private async verifyWithKnownKeys(token: string): Promise<JWTPayload> {
    const { errors, jwtVerify } = this.jose
    const keys = await this.keys.get()
    const { issuer, clockSkewSeconds } = this.settings
    const options: JWTVerifyOptions = {
      algorithms,
      ...(issuer === null ? {} : { issuer }),
      requiredClaims: ['exp', 'iat'],
      clockTolerance: clockSkewSeconds,
      currentDate: new Date(this.ports.clock.wall()),
    }
    try {
      return (await jwtVerify(token, keys, options)).payload
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
      // The token has no key id.
      for await (const key of error) {
        try {
          return (await jwtVerify(token, key, options)).payload
        } catch (failure) {
          if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure
        }
      }
      throw new errors.JWSSignatureVerificationFailed()
    }
  }

  private identityOf(claims: JWTPayload): Validation {
    const { audiences, subClaimName, scopeClaimName } = this.settings
    // The access tokens of Amazon Cognito have no aud claim. They name the application in client_id.
    const audienceClaim = claims.aud === undefined && claims['token_use'] === 'access' ? 'client_id' : 'aud'
    if (audiences.length > 0 && !audiences.some((it) => [claims[audienceClaim]].flat().includes(it)))
      return { cause: `the token has no "${audienceClaim}" claim with a value of sasl.oauthbearer.expected.audience` }
    const subject = claims[subClaimName]
    if (typeof subject !== 'string' || subject.trim() === '')
      return { cause: `the token has no "${subClaimName}" claim (sasl.oauthbearer.sub.claim.name)` }
    const scopes: unknown[] = [claims[scopeClaimName] ?? []].flat()
    if (!scopes.every((it) => typeof it === 'string'))
      return { cause: `the "${scopeClaimName}" claim is neither a string nor a list of strings (sasl.oauthbearer.scope.claim.name)` }
    return { user: subject.trim(), expiresAt: Math.min(Math.floor((claims.exp ?? 0) * 1000), Number.MAX_SAFE_INTEGER) }
  }

  private async loadKeys(): Promise<Loaded<JWTVerifyGetKey>> {
    const { endpoint, refreshMs } = this.settings
    try {
      const { status, body } = await this.ports.http.fetch({ ...endpoint, responseBytesMax: keySetBytesMax })
      if (status !== 200) throw new NetworkError('EHTTP', `the response has HTTP status ${status}`)
      const { keys } = jsonObjectOf(body) ?? {}
      if (!Array.isArray(keys) || !keys.every((it) => typeof it === 'object' && it !== null && !Array.isArray(it)))
        throw new NetworkError('EHTTP', 'the response is not a JSON Web Key Set')
      this.loggedProblem = null
      return { value: this.jose.createLocalJWKSet({ keys }), refreshAfterMs: refreshMs, expiresAfterMs: NEVER }
    } catch (error) {
      if (error instanceof NetworkError) this.logOnce(error.message)
      throw error
    }
  }

  private warnOfUnverified(name: 'issuer' | 'audience'): void {
    const message = `Listener ${this.settings.listener} accepts tokens with any ${name}. Set sasl.oauthbearer.expected.${name} to restrict them.`
    this.ports.log.write('warn', 'oauth-claim-unverified', message)
  }

  private logOnce(problem: string): void {
    if (problem === this.loggedProblem) return
    this.loggedProblem = problem
    this.ports.log.write(
      'warn',
      'jwks-unavailable',
      `Cannot load the signing keys of listener ${this.settings.listener} from sasl.oauthbearer.jwks.endpoint.url: ${problem}. Only keys that were loaded before are accepted, and the next login retries. Check the URL and the identity provider.`,
    )
  }
}
