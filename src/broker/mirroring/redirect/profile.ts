import { scramMechanismTypes } from '../../../network/security/sasl/scram-credential.ts'
import type { SaslServerMechanism } from '../../../config/sasl-settings.ts'
import type { ConnectionContext } from '../../../network/server/handlers.ts'
import type { BrokerProfile } from '../../../protocol/messages/redirects.ts'
import type { MetadataView } from '../../metadata/metadata-view.ts'

/** Has the names of users, and none of their secrets. */
export function profileOf({ config, image }: MetadataView, connections: readonly ConnectionContext[]): BrokerProfile {
  const usersOf = (mechanism: SaslServerMechanism): string[] => {
    if (mechanism.name === 'PLAIN') return [...mechanism.passwords.keys()]
    if (mechanism.name === 'OAUTHBEARER') return []
    const type = scramMechanismTypes[mechanism.name]
    return [...image.security.scramCredentials()].filter((it) => it.mechanism === type).map((it) => it.name)
  }
  const clients = connections.filter((it) => it.softwareName !== 'odradek')
  const listeners = config.listeners.filter(({ name }) => !config.controllerListenerNames.includes(name))
  return {
    topics: [...image.topics.names()],
    listeners: listeners.map(({ name, protocol }) => ({
      name,
      protocol,
      isInterBroker: name === config.interBrokerListenerName,
      mechanisms: config.sasl.listeners.get(name)?.mechanisms.map((it) => ({ name: it.name, users: usersOf(it) })) ?? [],
      connectedUsers: [...new Set(clients.filter((it) => it.listenerName === name).map((it) => it.principal.name))],
    })),
  }
}
