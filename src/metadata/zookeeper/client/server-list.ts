import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { Entropy } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ServerAddress } from './connect-string.ts'

const attemptMsMin: Millis = 100
const reconnectBackoff: Backoff = { firstMs: 20, maxMs: 500 }
/** A connection that ends sooner may have been closed because of a request that the client sends on every connection. */
const stableConnectionMs: Millis = 1_000
/** Consecutive short connections that are replaced without a pause. */
const shortConnectionsMax = 2

/**
 * The ensemble's servers in random order, so that clients spread across them. A server whose connection was lost is retried last. The
 * client pauses only after a whole round has failed, and limits each attempt, so that one dead server cannot use up a short session
 * timeout.
 */
export class ServerList {
  private readonly servers: readonly ServerAddress[]
  private readonly entropy: Entropy
  private at = 0
  /** Attempts since the last successful connection. */
  private tried = 0
  /** Consecutive connections that ended within `stableConnectionMs` of the handshake. */
  private shortConnections = 0

  constructor(servers: readonly ServerAddress[], entropy: Entropy) {
    this.servers = shuffled(servers, entropy)
    this.entropy = entropy
  }

  /**
   * The next server and the timeout of the attempt. The timeout starts at a third of the server's share of the session timeout, and doubles
   * each round up to the whole share.
   */
  next(sessionTimeoutMs: Millis): { readonly server: ServerAddress; readonly attemptMs: Millis } {
    const server = this.servers[this.at]
    if (server === undefined) throw new RangeError('the server list is empty')
    const share = sessionTimeoutMs / this.servers.length
    const attemptMs = Math.max(attemptMsMin, Math.min(share, (share / 3) * 2 ** this.round))
    this.at = (this.at + 1) % this.servers.length
    this.tried += 1
    return { server, attemptMs }
  }

  /** The pause before the next attempt. */
  pauseMs(): Millis {
    if (this.tried === 0)
      return this.shortConnections > shortConnectionsMax ? this.backoffMs(this.shortConnections - shortConnectionsMax) : 0
    return this.tried % this.servers.length === 0 ? this.backoffMs(this.round) : 0
  }

  private backoffMs(failures: number): Millis {
    const most = backoffMs(reconnectBackoff, failures)
    return most * (0.5 + this.entropy.uint32() / 2 ** 33)
  }

  onConnected(): void {
    this.tried = 0
  }

  /** A connection ended `lastedMs` after its handshake. */
  onDisconnected(lastedMs: Millis): void {
    this.shortConnections = lastedMs < stableConnectionMs ? this.shortConnections + 1 : 0
  }

  private get round(): number {
    return Math.floor(this.tried / this.servers.length)
  }
}

function shuffled<T>(items: readonly T[], entropy: Entropy): T[] {
  const left = [...items]
  const all: T[] = []
  while (left.length > 0) all.push(...left.splice(entropy.uint32() % left.length, 1))
  return all
}
