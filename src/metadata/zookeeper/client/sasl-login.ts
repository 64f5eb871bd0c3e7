import type { Entropy } from '../../../base/ports.ts'
import { saslProblems } from './advice.ts'
import { type DigestResponse, respondToChallenge } from './digest-md5.ts'
import type { SaslOptions } from './options.ts'
import type { ZooKeeperErrorCode } from './zookeeper.ts'

/** A new connection, as the login uses it. */
export interface SaslChannel {
  send(token: Buffer, onToken: (token: Buffer) => void, onError: (code: ZooKeeperErrorCode) => void): void
  /** The login has succeeded, or has failed and is not required. */
  proceed(): void
  reconnect(): void
  endSession(): void
}

/** The fixed service and host name of ZooKeeper's DIGEST-MD5 server (org.apache.zookeeper.util.SecurityUtils). */
const uri = 'zookeeper/zk-sasl-md5'
/** ZooKeeper 3.5 rejects a login by closing the connection. This many consecutive losses during the login count as a rejection. */
const lossesMax = 3

/** The SASL login of a session. A server attaches the identity to the connection, so every connection logs in again. */
export class SaslLogin {
  /** Why the last login failed, if it did. */
  problem: string | undefined
  private readonly options: SaslOptions
  private readonly entropy: Entropy
  private losses = 0
  /** A server closes the connection after a rejection, so continuing without SASL takes another connection. */
  private skipsNextConnection = false

  constructor(options: SaslOptions, entropy: Entropy) {
    this.options = options
    this.entropy = entropy
  }

  start(channel: SaslChannel): void {
    if (this.skipsNextConnection) {
      this.skipsNextConnection = false
      return channel.proceed()
    }
    this.problem = undefined
    channel.send(
      Buffer.alloc(0),
      (challenge) => this.onChallenge(channel, challenge),
      (code) => this.onError(channel, code, saslProblems.notOffered),
    )
  }

  private onChallenge(channel: SaslChannel, challenge: Buffer): void {
    const { username, password } = this.options
    const response = respondToChallenge(challenge, { username, password, uri, nonce: this.entropy.uuid() })
    if (response === null) return this.fail(channel, saslProblems.notOffered)
    channel.send(
      response.token,
      (token) => this.onFinalToken(channel, response, token),
      (code) => this.onError(channel, code, saslProblems.rejected(username)),
    )
  }

  private onFinalToken(channel: SaslChannel, response: DigestResponse, token: Buffer): void {
    this.losses = 0
    if (response.verify(token)) return channel.proceed()
    // A server with `allowSaslFailedClients` rejects credentials with an empty token.
    if (token.length === 0) return this.fail(channel, saslProblems.rejected(this.options.username))
    this.problem = saslProblems.unverified
    channel.endSession()
  }

  private onError(channel: SaslChannel, code: ZooKeeperErrorCode, problem: string): void {
    if (code !== 'connectionLoss') return this.fail(channel, problem)
    this.losses += 1
    if (this.losses === lossesMax) this.fail(channel, saslProblems.closed)
  }

  private fail(channel: SaslChannel, problem: string): void {
    this.problem = problem
    this.losses = 0
    if (this.options.isRequired) return channel.endSession()
    this.skipsNextConnection = true
    channel.reconnect()
  }
}
