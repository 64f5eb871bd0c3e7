import type { Prng } from '../../base/prng.ts'
import type { Millis } from '../../base/units.ts'
import { passwordBytes } from '../../metadata/zookeeper/client/wire/handshake.ts'

interface SessionRecord {
  readonly password: Buffer
  readonly timeoutMs: Millis
  /** The index of the server that the session is connected to; -1 until a new leader learns it. */
  owner: number
  expiresAt: Millis
  isClosing: boolean
}

export type SessionTable = ReadonlyMap<bigint, SessionRecord>

/** The leader's session table (org.apache.zookeeper.server.SessionTrackerImpl). */
export class ModelSessions {
  private records = new Map<bigint, SessionRecord>()
  private readonly tickMs: Millis
  private readonly prng: Prng
  private createdCount = 0n

  constructor(tickMs: Millis, prng: Prng) {
    this.tickMs = tickMs
    this.prng = prng
  }

  get table(): SessionTable {
    return new Map(this.records)
  }

  set table(table: SessionTable) {
    this.records = new Map(Array.from(table, ([id, record]) => [id, { ...record }]))
  }

  create(at: number, timeoutMs: Millis, now: Millis): bigint {
    this.createdCount += 1n
    const id = (BigInt(at + 1) << 56n) | (BigInt(this.prng.uint32()) << 16n) | this.createdCount
    const password = Buffer.alloc(passwordBytes)
    for (let from = 0; from < passwordBytes; from += 4) password.writeUInt32BE(this.prng.uint32(), from)
    this.records.set(id, { password, timeoutMs, owner: at, expiresAt: this.roundUp(now + timeoutMs), isClosing: false })
    return id
  }

  close(id: bigint): void {
    this.records.delete(id)
  }

  passwordOf(id: bigint): Buffer {
    return this.records.get(id)?.password ?? Buffer.alloc(passwordBytes)
  }

  touch(id: bigint, now: Millis): void {
    const record = this.records.get(id)
    if (record !== undefined && !record.isClosing) record.expiresAt = Math.max(record.expiresAt, this.roundUp(now + record.timeoutMs))
  }

  /** Moves the session to server `at`. Returns its timeout, or 0 if there is no such session. */
  move(id: bigint, password: Buffer, at: number, now: Millis): Millis {
    const record = this.records.get(id)
    if (record === undefined || record.isClosing || !record.password.equals(password)) return 0
    record.owner = at
    this.touch(id, now)
    return record.timeoutMs
  }

  /** Checks whether a request of this session may come from server `at`. */
  check(id: bigint, at: number): 'ok' | 'sessionExpired' | 'sessionMoved' {
    const record = this.records.get(id)
    if (record === undefined) return 'sessionExpired'
    if (record.owner === -1) record.owner = at
    return record.owner === at ? 'ok' : 'sessionMoved'
  }

  /** A new leader restarts every session's timeout, because it does not know when the session was last active. */
  resetTimeouts(now: Millis): void {
    for (const record of this.records.values()) {
      record.owner = -1
      record.isClosing = false
      record.expiresAt = this.roundUp(now + record.timeoutMs)
    }
  }

  /** Returns the sessions that must be closed now, each only once. */
  takeExpired(now: Millis): readonly bigint[] {
    const expired = [...this.records].filter(([, it]) => it.expiresAt <= now && !it.isClosing)
    for (const [, record] of expired) record.isClosing = true
    return expired.map(([id]) => id)
  }

  /** Like `takeExpired`, for one session that has not timed out. Returns whether the session must be closed. */
  takeOne(id: bigint): boolean {
    const record = this.records.get(id)
    if (record === undefined || record.isClosing) return false
    record.isClosing = true
    return true
  }

  /** Sessions expire only at tick boundaries. */
  private roundUp(time: Millis): Millis {
    return (Math.floor(time / this.tickMs) + 1) * this.tickMs
  }
}
