import type { OutgoingNetwork } from '../../base/ports.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'

const loopbackOfWildcard: Readonly<Record<string, string>> = { '': '127.0.0.1', '0.0.0.0': '127.0.0.1', '::': '::1' }

/**
 * A broker behind a port mapping may not reach its own advertised address, so each failed dial switches between it and the bound one.
 * The advertised address comes first, because ACLs can name hosts.
 */
export function withLocalRoute(network: OutgoingNetwork, view: Pick<MetadataView, 'config' | 'interBrokerEndpoint'>): OutgoingNetwork {
  let usesBound = false
  return {
    dial(host, port, options) {
      const { nodeId, listeners, interBrokerListenerName } = view.config
      const own = view.interBrokerEndpoint(nodeId)
      const bound = listeners.find((it) => it.name === interBrokerListenerName)
      if (own?.host !== host || own.port !== port || bound === undefined) return network.dial(host, port, options)
      const via = usesBound ? { host: loopbackOfWildcard[bound.host] ?? bound.host, port: bound.port || port } : undefined
      return network.dial(host, port, { ...options, via }).catch((error: unknown) => {
        usesBound = via === undefined
        throw error
      })
    },
  }
}
