// The public API of `odradek/testing`. Its declarations are published as one file, so its types may refer only to types.ts.
/// <reference types="node" preserve="true" />
import { OdradekError as ErrorClass } from '../base/odradek-error.ts'
import { checkNodeVersion } from '../node/system/check-node-version.ts'
import { openCluster } from './facade/cluster.ts'
import type { Cluster, ClusterOptions, SecureCluster } from './types.ts'

export type * from './types.ts'

/** @inline @hidden */
type SchemaRegistryOption = { readonly schemaRegistry: true | { readonly port?: number | undefined } }
/** @inline @hidden */
type SchemaRegistryUrl = { readonly schemaRegistryUrl: string }

/**
 * Starts a cluster in a worker thread of this process, on loopback ports. Resolves when all brokers, the given topics and the group and
 * transaction coordinators are ready. A cluster keeps the process alive only while a call is pending.
 *
 * @example
 * await using cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 3 } } })
 * const kafka = new Kafka({ brokers: cluster.bootstrapServers })
 * await cluster.broker(await cluster.leaderOf('orders', 0)).kill()
 */
export function startCluster(
  options: ClusterOptions & SchemaRegistryOption & { readonly secure: true },
): Promise<SecureCluster & SchemaRegistryUrl>
export function startCluster(options: ClusterOptions & SchemaRegistryOption): Promise<Cluster & SchemaRegistryUrl>
export function startCluster(options: ClusterOptions & { readonly secure: true }): Promise<SecureCluster>
export function startCluster(options?: ClusterOptions): Promise<Cluster>
export async function startCluster(options?: ClusterOptions): Promise<Cluster> {
  checkNodeVersion()
  return openCluster(options, import.meta.url)
}

/** Compare `code`, which is stable. Messages may change. */
export interface OdradekError extends Error {
  /** A {@link ClusterErrorCode}, if the error comes from a test cluster. */
  readonly code: string
}

/** `instanceof` matches the errors of `odradek` and of `odradek/testing`, whether imported or required. */
export const OdradekError: new (code: string, message: string) => OdradekError = ErrorClass
