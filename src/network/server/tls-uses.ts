// Derives from the configuration and the metadata what depends on a listener's stores.
import type { TlsPeer, TlsUse } from '../../base/tls-settings.ts'
import { authorizerConfigOf } from '../../config/authorizer-configs.ts'
import { derivedControllerListener } from '../../config/derived-controller-listener.ts'
import type { PrincipalMapper } from '../../config/principal-mapping.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { Requester } from '../security/acls/authorizer.ts'
import { userPrincipal } from '../security/principal.ts'

/** The running node's view of its cluster. */
export interface ClusterView {
  image(): ClusterImage
  isNode(requester: Requester): boolean
}

/** The codes of SSL and SASL_SSL in a registration. */
const tlsProtocolCodes: readonly number[] = [1, 3]

/** `cluster` is null where there is no metadata, as in `config check`. */
export function tlsUseOf(config: ServerConfig, name: string, userOf: PrincipalMapper | null, cluster: ClusterView | null): TlsUse {
  const isInterBroker = config.processRoles.includes('broker') && name === config.interBrokerListenerName
  const isController = name === (derivedControllerListener(config) ? config.interBrokerListenerName : config.controllerListenerNames[0])
  const accepts = config.listeners.some((it) => it.name === name)
  const advertised = [...config.advertisedListeners, ...config.controllerAdvertisedListeners].filter((it) => it.name === name)
  const ownVoter = isController ? config.controllerQuorumVoters.filter((it) => it.id === config.nodeId) : []
  const connectsTo = isController || isInterBroker ? dialledNodes(config, isController) : 'nobody'
  return {
    accepts,
    connectsTo,
    isControllerListener: isController,
    needsSuperUser: isController && config.zookeeper === null,
    hosts: accepts ? (ownVoter.length > 0 ? ownVoter : advertised).map((it) => it.host).filter((it) => it !== '') : [],
    principalOf: userOf === null ? null : (subject) => principalOf(config, userOf(subject), cluster),
    peers: () => {
      const image = cluster?.image() ?? null
      if (isInterBroker) return brokersOf(config, image, name)
      return isController ? peersOfControllerListener(config, image, name) : []
    },
  }
}

function dialledNodes(config: ServerConfig, isController: boolean): TlsUse['connectsTo'] {
  const { processRoles, controllerQuorumVoters, controllerQuorumBootstrapServers, zookeeper } = config
  if (isController && processRoles.length > 1) return 'itself'
  const isAlone =
    processRoles.includes('controller') && Math.max(controllerQuorumVoters.length, controllerQuorumBootstrapServers.length) <= 1
  return isAlone && zookeeper === null ? 'future-nodes' : 'nodes'
}

function principalOf(
  config: ServerConfig,
  user: string | null,
  cluster: ClusterView | null,
): ReturnType<NonNullable<TlsUse['principalOf']>> {
  if (user === null) return { name: null, rights: 'none' }
  const principal = userPrincipal(user)
  const authorizer = authorizerConfigOf(config.staticConfig)
  if (authorizer === null) return { name: principal.text, rights: 'no-authorizer' }
  if (authorizer.superUsers.has(principal.text)) return { name: principal.text, rights: 'super-user' }
  const hosts = [...config.advertisedListeners, ...config.controllerAdvertisedListeners].map((it) => it.host)
  return { name: principal.text, rights: hosts.some((clientHost) => cluster?.isNode({ principal, clientHost })) ? 'acls' : 'none' }
}

function brokersOf(config: ServerConfig, image: ClusterImage | null, listenerName: string | null): TlsPeer[] {
  return [...(image?.brokers.all() ?? [])].flatMap(({ id, endpoints }) => {
    const secure = endpoints.filter((it) => tlsProtocolCodes.includes(it.securityProtocol))
    const named = secure.find((it) => it.name === (listenerName ?? config.interBrokerListenerName))
    const endpoint = listenerName === null ? (named ?? secure[0]) : named
    if (id === config.nodeId || endpoint === undefined) return []
    return [{ name: `node ${id}`, host: endpoint.host, port: endpoint.port, isControllerClient: listenerName === null }]
  })
}

/** The other controllers, by id. */
export function otherControllers(config: ServerConfig, image: ClusterImage | null, name: string): ReturnType<typeof controllersOf> {
  const controllers = controllersOf(config, image, name)
  controllers.delete(config.nodeId)
  return controllers
}

/** The registered controllers and the static voters, by id. */
export function controllersOf(config: ServerConfig, image: ClusterImage | null, name: string): Map<number, { host: string; port: number }> {
  const controllers = new Map<number, { host: string; port: number }>()
  for (const { id, endpoints } of image?.controllers.all() ?? []) {
    const endpoint = endpoints.find((it) => it.name === name)
    if (endpoint !== undefined) controllers.set(id, endpoint)
  }
  for (const voter of config.controllerQuorumVoters) controllers.set(voter.id, voter)
  return controllers
}

/** A broker without the controller role does not bind this listener, so a controller reaches it on any other one that uses TLS. */
function peersOfControllerListener(config: ServerConfig, image: ClusterImage | null, name: string): TlsPeer[] {
  const controllers = [...otherControllers(config, image, name)].map(([id, { host, port }]) => ({
    name: `node ${id}`,
    host,
    port,
    isControllerClient: false,
  }))
  const brokers = config.processRoles.includes('controller') ? brokersOf(config, image, null) : []
  return [...controllers, ...brokers.filter((broker) => !controllers.some((it) => it.name === broker.name))]
}
