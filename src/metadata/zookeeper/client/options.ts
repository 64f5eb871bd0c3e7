import type { Network, Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

/** The network decides whether connections use TLS. */
export interface ZooKeeperPorts extends Pick<Ports, 'clock' | 'entropy'> {
  readonly network: Pick<Network, 'dial'>
}

/** A DIGEST-MD5 login. */
export interface SaslOptions {
  readonly username: string
  readonly password: string
  /**
   * If true, new znodes belong to this user, and a failed login ends the session. If false, the client continues without SASL after a
   * failed login, where the servers allow that.
   */
  readonly isRequired: boolean
}

export interface ZooKeeperOptions {
  /** `zookeeper.connect`: `host:port,host:port/chroot`. The chroot is created if it is missing. */
  readonly connect: string
  /** `zookeeper.session.timeout.ms`. The ensemble may grant a different timeout. */
  readonly sessionTimeoutMs: Millis
  /**
   * `user:password` for the `digest` scheme. New znodes then belong to that user and are readable by all, as with Kafka's
   * `zookeeper.set.acl=true`. Without it or a required SASL login, they are open to everyone.
   */
  readonly digest?: string
  readonly sasl?: SaslOptions | undefined
  /**
   * Selects, by path within the chroot, the znodes that only their owner may read (Kafka's ZkData.SensitiveRootPaths). Defaults to
   * none.
   */
  readonly isSensitive?: (path: string) => boolean
  /**
   * The servers' `jute.maxbuffer`. A larger request fails locally with `badArguments`, because the server would disconnect. Defaults to
   * 1,048,575.
   */
  readonly requestBytesMax?: number
  /** A larger response counts as malformed. Defaults to 64 MiB, because servers do not limit the size of a child list. */
  readonly responseBytesMax?: number
  /** The maximum number of queued and in-flight requests. Further requests fail with `systemError`. Defaults to 100,000. */
  readonly requestsWaitingMax?: number
}

export const requestBytesMax = 0xf_ffff
export const responseBytesMax = 64 * 1024 * 1024
export const requestsWaitingMax = 100_000
