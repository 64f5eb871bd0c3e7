import { assert } from '../../base/assert.ts'
import type { Clock, Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ListenerAddress, SecurityProtocol } from '../../config/listeners.ts'
import { printable } from '../../base/log-text.ts'
import type { SaslListenerSettings, SaslServerMechanism, SaslSettings } from '../../config/sasl-settings.ts'
import { usesSasl } from '../../config/sasl-mechanisms.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { EnabledMechanism } from '../security/sasl/authenticator.ts'
import type { ServerExchange, ServerStep, Undecided } from '../security/sasl/mechanism.ts'
import { plainServerExchange } from '../security/sasl/plain.ts'
import { scramMechanismTypes } from '../security/sasl/scram-credential.ts'
import type { ScramCredential } from '../security/sasl/scram-keys.ts'
import { ScramServerExchange } from '../security/sasl/scram-server.ts'
import type { HandlersOf } from './handlers.ts'
import type { JwtValidator } from './oauth/jwt-validator.ts'
import { oauthBearerExchanges } from './oauth/oauthbearer-exchange.ts'

export type AnyServerExchange = ServerExchange<ServerStep | Promise<ServerStep | Undecided>>

export interface ListenerMechanism extends EnabledMechanism {
  readonly start: () => AnyServerExchange
  /** Only for OAUTHBEARER. */
  readonly validator?: Promise<JwtValidator>
  /** Only for OAUTHBEARER. See `JwtValidator.keysProblem`. */
  readonly keysProblem?: () => string | null
}

/** The state that the logins on one SASL listener share. */
export interface SaslListener {
  readonly protocol: SecurityProtocol
  readonly clock: Clock
  readonly frameBytesMax: number
  readonly failureDelayMs: Millis
  /** Null once the node has loaded its credentials. Until then, logins wait for the promise. */
  loading(): Promise<void> | null
  mechanisms(): readonly ListenerMechanism[]
  /** The mechanism of the console's logins, which handshakes do not list. A controller's listener lacks it. */
  readonly unlisted?: ListenerMechanism | undefined
}

export interface SaslListenerDeps {
  readonly ports: Ports
  /** A client cannot read it before it has logged in, so it keys the decoy salts of SCRAM. */
  readonly clusterId: string
  /** `mechanismType` is the code of the mechanism in metadata records. */
  readonly scramCredential: (user: string, mechanismType: number) => ScramCredential | undefined
  /** Called for each login, so that dynamic updates apply. */
  readonly settings: () => SaslSettings
  readonly loading?: () => Promise<void> | null
  readonly unlisted?: ListenerMechanism
}

/** The SASL part of a listener's security; empty if the listener does not use SASL. */
export function saslSecurity({ name, protocol }: ListenerAddress, deps: SaslListenerDeps): { readonly sasl?: SaslListener } {
  if (!usesSasl(protocol)) return {}
  const { clock, log } = deps.ports
  const currentSettings = (): SaslListenerSettings => {
    const settings = deps.settings().listeners.get(name)
    assert(settings !== undefined, 'a SASL listener has SASL settings')
    return settings
  }
  // An update keeps the settings object of OAUTHBEARER, whose validator must keep its signing keys.
  const known = new WeakMap<SaslServerMechanism, ListenerMechanism>()
  let loggedRejection: string | undefined
  const mechanisms = (): readonly ListenerMechanism[] => {
    const { mechanisms: enabled, rejectedUpdate } = currentSettings()
    if (rejectedUpdate !== undefined && rejectedUpdate !== loggedRejection) {
      const message = `Listener ${name} keeps its SASL settings, because its dynamic configuration is invalid: ${rejectedUpdate}.`
      log.write('error', 'sasl-update-rejected', printable(message), { listener: name })
    }
    loggedRejection = rejectedUpdate
    return enabled.map((it) => {
      const mechanism = known.get(it) ?? { name: it.name, sessionMsMax: it.sessionMsMax, ...serverExchanges(it, deps) }
      known.set(it, mechanism)
      return mechanism
    })
  }
  // OAUTHBEARER loads its keys at start-up.
  mechanisms()
  const { frameBytesMax, failureDelayMs } = currentSettings()
  return {
    sasl: { protocol, clock, frameBytesMax, failureDelayMs, loading: deps.loading ?? (() => null), mechanisms, unlisted: deps.unlisted },
  }
}

/** Call it once per listener and mechanism, because the logins may share state. */
function serverExchanges(mechanism: SaslServerMechanism, deps: SaslListenerDeps): Omit<ListenerMechanism, keyof EnabledMechanism> {
  switch (mechanism.name) {
    case 'PLAIN':
      return { start: () => plainServerExchange(mechanism.passwords) }
    case 'OAUTHBEARER': {
      const { http } = deps.ports
      assert(http !== undefined, 'OAUTHBEARER needs the HTTP port')
      return oauthBearerExchanges({ ...deps.ports, http }, mechanism.validator)
    }
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512':
      return {
        start: () =>
          new ScramServerExchange({
            mechanism: mechanism.name,
            credentialOf: (user) => deps.scramCredential(user, scramMechanismTypes[mechanism.name]),
            serverNonce: deps.ports.entropy.uuid() + deps.ports.entropy.uuid(),
            decoyKey: deps.clusterId,
          }),
      }
  }
}

/** For SASL requests that are not part of a login: after one, or on a listener without SASL. The responses are those of KafkaApis. */
export const saslHandlers: HandlersOf<'saslHandshake' | 'saslAuthenticate'> = {
  saslHandshake: () => ({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }),
  saslAuthenticate: () => ({
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage: 'SaslAuthenticate request received after successful authentication',
    authBytes: Buffer.alloc(0),
  }),
}
