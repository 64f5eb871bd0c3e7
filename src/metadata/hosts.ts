// The brokers of one machine form a host, and a partition has at most one replica on each host (decision 0064). A host's id is the id of its
// first broker, so a broker that declares nothing is alone on its host until another broker names it.
import type { NodeId } from '../base/units.ts'
import type { BrokerImage } from './brokers-image.ts'
import type { RegisteredFeature } from './session-times.ts'

/** The id is part of the name, because a feature level has only 16 bits. */
const featurePrefix = 'odradek.host.'
const featurePattern = /^odradek\.host\.(\d{1,10})$/

/** DescribeConfigs returns this entry of a broker only to a request that names it. */
export const BROKER_HOSTS = 'odradek.broker.hosts'

/** Declares a broker's host in its registration, in the form that Kafka stores and ignores (decision 0062). */
export function hostFeatures(hostId: NodeId | null): RegisteredFeature[] {
  return hostId === null ? [] : [{ name: `${featurePrefix}${hostId}`, minSupportedVersion: 0, maxSupportedVersion: 1 }]
}

export function hostOf({ id, features }: Pick<BrokerImage, 'id' | 'features'>): NodeId {
  for (const { name } of features) {
    const declared = featurePattern.exec(name)?.[1]
    if (declared !== undefined) return Number(declared)
  }
  return id
}

/** Names the first two of `replicas` that share a host, or returns null. */
export function sharedHost(replicas: readonly NodeId[], hostOfBroker: (id: NodeId) => NodeId): string | null {
  const brokerByHost = new Map<NodeId, NodeId>()
  for (const id of replicas) {
    const host = hostOfBroker(id)
    const other = brokerByHost.get(host)
    if (other !== undefined) return `brokers ${other} and ${id}, which share a host`
    brokerByHost.set(host, id)
  }
  return null
}

/** The value of `BROKER_HOSTS`: `broker:host,…` for each broker whose host is not its own id. */
export function formatHosts(brokers: Iterable<BrokerImage>): string {
  return [...brokers].flatMap((it) => (hostOf(it) === it.id ? [] : [`${it.id}:${hostOf(it)}`])).join()
}

export function parseHosts(text: string): [broker: NodeId, host: NodeId][] {
  return [...text.matchAll(/(\d+):(\d+)/g)].map(([, broker, host]) => [Number(broker), Number(host)])
}
