import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ListenerAddress, SecurityProtocol } from '../../config/listeners.ts'
import { printable } from '../../config/look-alikes.ts'
import { type SaslListenerSettings, type SaslSettings, usesSasl } from '../../config/sasl-settings.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { EnabledMechanism } from '../security/sasl/authenticator.ts'
import type { HandlersOf } from './handlers.ts'
import type { ListenerSecurity } from './listener-security.ts'
import { type AnyServerExchange, type MechanismDeps, serverExchanges } from './sasl-mechanisms.ts'

export interface ListenerMechanism extends EnabledMechanism {
  readonly start: () => AnyServerExchange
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
}

export interface SaslListenerDeps extends MechanismDeps {
  /** Called for each login, so that dynamic updates apply. */
  readonly settings: () => SaslSettings
  readonly loading?: () => Promise<void> | null
}

/** The SASL part of a listener's security; empty if the listener does not use SASL. */
export function saslSecurity({ name, protocol }: ListenerAddress, deps: SaslListenerDeps): Pick<ListenerSecurity, 'sasl'> {
  if (!usesSasl(protocol)) return {}
  const { clock, log } = deps.ports
  const currentSettings = (): SaslListenerSettings => {
    const settings = deps.settings().listeners.get(name)
    assert(settings !== undefined, 'a SASL listener has SASL settings')
    return settings
  }
  const mechanismsOf = (settings: SaslListenerSettings): readonly ListenerMechanism[] =>
    settings.mechanisms.map((it) => ({ name: it.name, sessionMsMax: it.sessionMsMax, start: serverExchanges(it, deps) }))
  let seen = currentSettings()
  let enabled = mechanismsOf(seen)
  const mechanisms = (): readonly ListenerMechanism[] => {
    const settings = currentSettings()
    if (settings === seen) return enabled
    const { rejectedUpdate } = settings
    if (rejectedUpdate === undefined) enabled = mechanismsOf(settings)
    else if (rejectedUpdate !== seen.rejectedUpdate) {
      const message = `Listener ${name} keeps its SASL settings, because its dynamic configuration is invalid: ${rejectedUpdate}.`
      log.write('error', 'sasl-update-rejected', printable(message), { listener: name })
    }
    seen = settings
    return enabled
  }
  const { frameBytesMax, failureDelayMs } = seen
  return { sasl: { protocol, clock, frameBytesMax, failureDelayMs, loading: deps.loading ?? (() => null), mechanisms } }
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
