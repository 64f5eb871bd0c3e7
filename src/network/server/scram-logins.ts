import type { Log } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'
import type { SaslSettings } from '../../config/sasl-settings.ts'
import { scramMechanisms, scramMechanismTypes } from '../security/sasl/scram-credential.ts'
import type { ScramCredential, ScramMechanism } from '../security/sasl/scram-keys.ts'

export interface LoggedInConnection {
  readonly listenerName: string
  onClose(run: () => void): unknown
  /** Reads no more requests, and closes the connection. */
  revoke(): void
}

interface ScramLoginsDeps {
  readonly log: Log
  readonly scramCredential: (user: string, mechanismType: number) => ScramCredential | undefined
  /** The login with which this node connects to that listener of other nodes. */
  readonly ownLogin: (listenerName: string) => SaslSettings['interBroker']
}

interface CredentialInUse {
  readonly user: string
  readonly mechanism: ScramMechanism
  /** As of the last check. */
  storedKey: Buffer | undefined
  readonly connections: Set<LoggedInConnection>
}

/**
 * Closes the connections that logged in with a SCRAM credential once the node's metadata no longer has that credential.
 *
 *  1. A changed password closes nothing, so that a rotation does not stop running applications.
 *  2. A snapshot does not show whether a changed credential was deleted in between, so such a change counts as a deletion.
 *  3. The connections with this node's own login stay open. Without them, the cluster could not commit the credential again.
 *  4. A node that reloads its metadata passes through older states. They delete nobody.
 */
export class ScramLogins {
  private readonly deps: ScramLoginsDeps
  private readonly inUse = new Map<string, CredentialInUse>()
  private hasSkippedRecords = false
  private isReloading = false
  /** The exclusive end of the metadata at the last check. */
  private checkedOffset: Offset = 0

  constructor(deps: ScramLoginsDeps) {
    this.deps = deps
  }

  /** Ignores the other mechanisms. */
  add(connection: LoggedInConnection, user: string, mechanismName: string): void {
    const mechanism = scramMechanisms.find((it) => it === mechanismName)
    if (mechanism === undefined) return
    const key = `${mechanism}:${user}`
    const storedKey = this.storedKeyOf(user, mechanism)
    // The deletion has overtaken the end of the login.
    if (storedKey === undefined) return connection.revoke()
    const entry = this.inUse.get(key) ?? { user, mechanism, storedKey, connections: new Set() }
    this.inUse.set(key, entry)
    entry.connections.add(connection)
    connection.onClose(() => {
      if (entry.connections.delete(connection) && entry.connections.size === 0) this.inUse.delete(key)
    })
  }

  /** A snapshot has replaced the metadata. */
  onSnapshot(endOffset: Offset): void {
    this.hasSkippedRecords ||= endOffset > this.checkedOffset
  }

  /**
   * Call it after each batch or snapshot, with the exclusive end of the applied metadata. `isCaughtUp` ends a reload whose log has become
   * shorter, as after a restored backup. It takes one lookup per credential in use.
   */
  check(endOffset: Offset, { isCaughtUp = false, mayHaveChanged = true } = {}): void {
    const wasReloading = this.isReloading
    this.isReloading = endOffset < this.checkedOffset && !isCaughtUp
    if (this.isReloading) return
    this.checkedOffset = endOffset
    if (!mayHaveChanged && !wasReloading) return
    const { hasSkippedRecords } = this
    this.hasSkippedRecords = false
    for (const [key, entry] of this.inUse) {
      const before = entry.storedKey
      entry.storedKey = this.storedKeyOf(entry.user, entry.mechanism)
      if (before === undefined) continue
      if (entry.storedKey === undefined) this.revoke(entry, 'was deleted')
      else if (hasSkippedRecords && !before.equals(entry.storedKey)) this.revoke(entry, 'was replaced while this node was behind')
      if (entry.connections.size === 0) this.inUse.delete(key)
    }
  }

  private revoke({ user, mechanism, connections }: CredentialInUse, cause: string): void {
    const { log, ownLogin } = this.deps
    const revoked = [...connections].filter(({ listenerName }) => {
      const own = ownLogin(listenerName)
      return !(own !== null && 'username' in own && own.username === user && own.mechanism === mechanism)
    })
    for (const connection of revoked) {
      connections.delete(connection)
      connection.revoke()
    }
    const event = `The ${mechanism} credential of user '${printable(user)}' ${cause}.`
    const fields = { user: printable(user), mechanism }
    if (revoked.length > 0) log.write('info', 'user-connections-closed', `${event} Closing its connections (${revoked.length}).`, fields)
    if (connections.size === 0) return
    const remedy = "New connections between nodes fail unless the user exists with the password in the nodes' configuration."
    log.write('warn', 'user-connections-kept', `${event} Nodes log in as this user, so its connections stay open. ${remedy}`, fields)
  }

  private storedKeyOf(user: string, mechanism: ScramMechanism): Buffer | undefined {
    return this.deps.scramCredential(user, scramMechanismTypes[mechanism])?.storedKey
  }
}
