import type * as Jose from 'jose'
import type { JWTPayload, JWTVerifyGetKey, JWTVerifyOptions } from 'jose'
import { messageOf } from '../../../base/log-text.ts'
import { type Http, NetworkError, type Ports } from '../../../base/ports.ts'
import { type Loaded, RefreshedValue } from '../../../base/refreshed-value.ts'
import { type Millis, NEVER, type Timestamp } from '../../../base/units.ts'
import type { OAuthValidatorSettings } from '../../../config/oauth-validator-settings.ts'
import { signOnKeys } from '../../../config/tables/sign-on.ts'
import { discover, type DiscoveredProvider, fetchDocument, providerRequest } from './discovery.ts'
import { isIdToken } from './id-token.ts'
import { ProviderProbe } from './provider-probe.ts'
import { type TokenPrincipal, tokenPrincipal } from './token-principal.ts'

export interface TokenRefusal {
  readonly cause: string
  readonly lacksKeys?: true
}

export type Validation = (TokenPrincipal & { readonly subject: string; readonly expiresAt: Timestamp }) | TokenRefusal

export type ValidatorPorts = Pick<Ports, 'clock' | 'log'> & { readonly http: Http }

/** The accepted values of `iss`. Null accepts any. */
type Issuer = string | string[] | null

/** Public-key signatures only: with `none` or an HMAC, anyone who knows the public keys could sign a token. */
const algorithms = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519']
/** Tokens with an unknown key id or a wrong signature cause at most one request to the identity provider in this time. */
export const refetchIntervalMsMin: Millis = 5_000

/**
 * Validates the JWTs of one listener against the identity provider's key set (KIP-768). The signature and the expiry are
 * always checked. Keys come only from the configured provider, never from a token's header. They stay in use while the provider is unreachable.
 */
export class JwtValidator {
  readonly settings: OAuthValidatorSettings
  /** Loaded on first use. Null without a discovery URL. */
  readonly metadata: RefreshedValue<DiscoveredProvider> | null
  /** Null without a discovery URL. */
  readonly probe: ProviderProbe | null
  private readonly jose: typeof Jose
  private readonly ports: ValidatorPorts
  private readonly keys: RefreshedValue<JWTVerifyGetKey>
  private refetch: { readonly at: Millis; readonly done: Promise<void> } | null = null
  private loggedProblem: string | null = null
  private hasKeys = false

  /** Starts to fetch the keys, so that a wrong URL is logged at start-up. */
  constructor(jose: typeof Jose, ports: ValidatorPorts, settings: OAuthValidatorSettings) {
    this.jose = jose
    this.ports = ports
    this.settings = settings
    const { discoveryUrl, refreshMs } = settings
    const load = async (url: string) => ({
      value: await discover(ports.http, settings, url),
      refreshAfterMs: refreshMs,
      expiresAfterMs: NEVER,
    })
    this.metadata = discoveryUrl === null ? null : new RefreshedValue(ports.clock, settings.endpoint, () => load(discoveryUrl))
    this.probe = discoveryUrl === null ? null : new ProviderProbe(ports, providerRequest(settings, discoveryUrl))
    this.keys = new RefreshedValue(ports.clock, settings.endpoint, () => this.loadKeys())
    void this.keys.refresh()
    if (settings.issuer === null) this.warnOfUnverified('issuer')
    if (settings.audiences.length === 0) this.warnOfUnverified('audience')
  }

  /** Why no token can be checked, or null. Keys are loaded on demand, so a read also retries: the problem must end without a login. */
  get keysProblem(): string | null {
    const { lastError } = this.keys
    if (this.hasKeys || lastError === undefined) return null
    void this.keys.refresh()
    return messageOf(lastError)
  }

  /** Checks a bearer token. Never rejects. A cause contains no part of the token. */
  async validate(token: string): Promise<Validation> {
    const verified = await this.verifiedClaims(token)
    if ('cause' in verified) return verified
    if (isIdToken(verified.claims, this.settings.consoleClient)) return { cause: 'the token is an ID token; send an access token' }
    return this.audienceRefusal(verified.claims) ?? this.identityOf(verified.claims)
  }

  /** Checks only the signature, the issuer and the times. Never rejects. */
  async verifiedClaims(token: string, issuer: Issuer = this.settings.issuer): Promise<{ readonly claims: JWTPayload } | TokenRefusal> {
    if (token.split('.').length !== 3)
      return {
        cause:
          'the token is invalid: it is opaque or encrypted, not a signed JWT; let the provider issue JWT access tokens for this audience',
      }
    try {
      return { claims: await this.verify(token, issuer) }
    } catch (error) {
      if (error instanceof NetworkError) return { cause: `the signing keys are not available: ${error.message}`, lacksKeys: true }
      // jose quotes unknown header parameters in this error, and throws TypeError for an unusable key.
      if (error instanceof this.jose.errors.JOSENotSupported) return { cause: 'the token has an unsupported header' }
      return { cause: `the token is invalid: ${messageOf(error)}${this.explanationOf(error)}` }
    }
  }

  /** Null if the claims of an access token name this listener's audience. */
  audienceRefusal(claims: JWTPayload): TokenRefusal | null {
    const { audiences } = this.settings
    // The access tokens of Amazon Cognito have no aud claim. They name the application in client_id.
    const audienceClaim = claims.aud === undefined && claims['token_use'] === 'access' ? 'client_id' : 'aud'
    if (audiences.length === 0 || audiences.some((it) => [claims[audienceClaim]].flat().includes(it))) return null
    return {
      cause: `the token has no "${audienceClaim}" claim with a value of sasl.oauthbearer.expected.audience (${audiences.join(', ')}); let the provider add that audience`,
    }
  }

  /** The claims must be verified, including their audience. */
  identityOf(claims: JWTPayload): Validation {
    const { subClaimName, scopeClaimName } = this.settings
    const subject = claims[subClaimName]
    if (typeof subject !== 'string' || subject.trim() === '')
      return { cause: `the token has no "${subClaimName}" claim (sasl.oauthbearer.sub.claim.name)` }
    const scopes: unknown[] = [claims[scopeClaimName] ?? []].flat()
    if (!scopes.every((it) => typeof it === 'string'))
      return { cause: `the "${scopeClaimName}" claim is neither a string nor a list of strings (sasl.oauthbearer.scope.claim.name)` }
    return {
      ...tokenPrincipal(subject.trim(), claims, this.settings),
      subject: subject.trim(),
      expiresAt: Math.min(Math.floor((claims.exp ?? 0) * 1000), Number.MAX_SAFE_INTEGER),
    }
  }

  private explanationOf(error: unknown): string {
    const { errors } = this.jose
    if (error instanceof errors.JWTExpired) return "; it has expired, or this node's clock is ahead"
    if (error instanceof errors.JOSEAlgNotAllowed) return '; it is unsigned, or signed with a shared secret'
    if (error instanceof errors.JWKSNoMatchingKey) return '; another provider or realm has signed it'
    if (error instanceof errors.JWSSignatureVerificationFailed)
      return '; it was altered, or is meant for another service, as are the tokens of Microsoft Entra ID without a scope of your application'
    if (!(error instanceof errors.JWTClaimValidationFailed) || error.claim !== 'iss') return ''
    const isEntraV1 = String(error.payload.iss).startsWith('https://sts.windows.net/')
    const remedy = isEntraV1 ? ", so set requestedAccessTokenVersion to 2 in the application's manifest" : ''
    return `; its issuer must be ${this.settings.issuer} (sasl.oauthbearer.expected.issuer)${remedy}`
  }

  private async verify(token: string, issuer: Issuer): Promise<JWTPayload> {
    try {
      return await this.verifyWithKnownKeys(token, issuer)
    } catch (error) {
      // The provider may have added a key, or replaced one under its id.
      const isUnknownKey = error instanceof this.jose.errors.JWKSNoMatchingKey
      if (!isUnknownKey && !(error instanceof this.jose.errors.JWSSignatureVerificationFailed)) throw error
      const now = this.ports.clock.mono()
      if (this.refetch === null || now - this.refetch.at >= refetchIntervalMsMin) this.refetch = { at: now, done: this.keys.refresh() }
      await this.refetch.done
      if (isUnknownKey && this.keys.lastError instanceof NetworkError) throw this.keys.lastError
      return this.verifyWithKnownKeys(token, issuer)
    }
  }

  private async verifyWithKnownKeys(token: string, issuer: Issuer): Promise<JWTPayload> {
    const { errors, jwtVerify } = this.jose
    const keys = await this.keys.get()
    const { clockSkewSeconds } = this.settings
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

  private async loadKeys(): Promise<Loaded<JWTVerifyGetKey>> {
    const { endpoint, refreshMs } = this.settings
    try {
      const url = endpoint.url === '' ? (await this.metadata?.get())?.keysUrl : endpoint.url
      if (url === undefined) throw new NetworkError('EHTTP', 'the OpenID configuration has no jwks_uri')
      const { keys } = await fetchDocument(this.ports.http, this.settings, url)
      if (!Array.isArray(keys) || !keys.every((it) => typeof it === 'object' && it !== null && !Array.isArray(it)))
        throw new NetworkError('EHTTP', 'the response is not a JSON Web Key Set')
      const value = this.jose.createLocalJWKSet({ keys })
      this.loggedProblem = null
      this.hasKeys = true
      return { value, refreshAfterMs: refreshMs, expiresAfterMs: NEVER }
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
    const key = this.settings.endpoint.url === '' ? signOnKeys.discoveryUrl.name : 'sasl.oauthbearer.jwks.endpoint.url'
    this.ports.log.write(
      'warn',
      'jwks-unavailable',
      `Cannot load the signing keys of listener ${this.settings.listener} from ${key}: ${problem}. Only keys that were loaded before are accepted, and the next login retries. Check the URL and the identity provider.`,
    )
  }
}
