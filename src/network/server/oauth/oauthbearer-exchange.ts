import type { OAuthValidatorSettings } from '../../../config/oauth-validator-settings.ts'
import type { LoginFailure, ServerExchange, ServerStep } from '../../security/sasl/mechanism.ts'
import { invalidTokenChallenge, parseInitialResponse } from '../../security/sasl/oauthbearer.ts'
import type { JwtValidator, ValidatorPorts } from './jwt-validator.ts'

/** Creates the OAUTHBEARER exchanges of one listener. They share a validator, whose code is loaded only for such a listener. */
export function oauthBearerExchanges(
  ports: ValidatorPorts,
  settings: OAuthValidatorSettings,
): {
  readonly start: () => ServerExchange<Promise<ServerStep>>
  readonly validator: Promise<JwtValidator>
  readonly keysProblem: () => string | null
} {
  const loading = Promise.all([import('jose'), import('./jwt-validator.ts')])
  let loaded: JwtValidator | null = null
  const validator = loading.then(([jose, { JwtValidator }]) => (loaded = new JwtValidator(jose, ports, settings)))
  return { start: () => new OAuthBearerExchange(validator), validator, keysProblem: () => loaded?.keysProblem ?? null }
}

/** A rejected token gets the error challenge of RFC 7628. The login fails with the client's next message, whatever that contains. */
class OAuthBearerExchange implements ServerExchange<Promise<ServerStep>> {
  private readonly validator: Promise<JwtValidator>
  private rejection: LoginFailure | null = null

  constructor(validator: Promise<JwtValidator>) {
    this.validator = validator
  }

  async step(message: Buffer): Promise<ServerStep> {
    if (this.rejection !== null) return this.rejection
    const initial = parseInitialResponse(message)
    if (initial === null) return { kind: 'failure', user: null, cause: 'the first OAUTHBEARER message is malformed' }
    const { token, authorizationId } = initial
    const result = await (await this.validator).validate(token)
    if ('cause' in result) {
      this.rejection = { kind: 'failure', user: authorizationId, cause: result.cause, clientMessage: invalidTokenChallenge }
      return { kind: 'challenge', token: Buffer.from(invalidTokenChallenge), rejection: this.rejection }
    }
    const { principal, subject, expiresAt } = result
    const user = principal.name
    if (authorizationId !== null && authorizationId !== user && authorizationId !== subject) {
      const clientMessage = `Authentication failed: Client requested an authorization id (${authorizationId}) that is different from the token's principal name (${user})`
      return { kind: 'failure', user, cause: "the authorization id differs from the token's subject", clientMessage }
    }
    return { kind: 'success', token: Buffer.alloc(0), user, principal, expiresAt }
  }
}
