import { assert } from '../../base/assert.ts'
import type { Ports } from '../../base/ports.ts'
import type { SaslServerMechanism } from '../../config/sasl-settings.ts'
import type { ServerExchange, ServerStep } from '../security/sasl/mechanism.ts'
import { plainServerExchange } from '../security/sasl/plain.ts'
import { scramMechanismTypes } from '../security/sasl/scram-credential.ts'
import type { ScramCredential } from '../security/sasl/scram-keys.ts'
import { ScramServerExchange } from '../security/sasl/scram-server.ts'
import { oauthBearerExchanges } from './oauth/oauthbearer-exchange.ts'

export interface MechanismDeps {
  readonly ports: Ports
  /** A client cannot read it before it has logged in, so it keys the decoy salts of SCRAM. */
  readonly clusterId: string
  /** `mechanismType` is the code of the mechanism in metadata records. */
  readonly scramCredential: (user: string, mechanismType: number) => ScramCredential | undefined
}

export type AnyServerExchange = ServerExchange<ServerStep | Promise<ServerStep>>

/** Returns the function that starts a login. Call it once per listener and mechanism, because the logins may share state. */
export function serverExchanges(mechanism: SaslServerMechanism, deps: MechanismDeps): () => AnyServerExchange {
  switch (mechanism.name) {
    case 'PLAIN':
      return () => plainServerExchange(mechanism.passwords)
    case 'OAUTHBEARER': {
      const { http } = deps.ports
      assert(http !== undefined, 'OAUTHBEARER needs the HTTP port')
      return oauthBearerExchanges({ ...deps.ports, http }, mechanism.validator)
    }
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512':
      return () =>
        new ScramServerExchange({
          mechanism: mechanism.name,
          credentialOf: (user) => deps.scramCredential(user, scramMechanismTypes[mechanism.name]),
          serverNonce: deps.ports.entropy.uuid() + deps.ports.entropy.uuid(),
          decoyKey: deps.clusterId,
        })
  }
}
