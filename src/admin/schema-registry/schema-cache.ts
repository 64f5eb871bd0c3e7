import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { SchemaId } from '../../client/records/decoded-record.ts'
import { BoundedCache } from '../../base/bounded-cache.ts'
import { type RegistryClient, retryAfterMs, type Schema } from '../../client/registry/registry-client.ts'
import { RegistryError } from '../../client/registry/registry-error.ts'

export interface Problem {
  readonly problem: string
  readonly isRegistryFailure?: boolean
}

const cachedCharsMax = 16 * 1024 * 1024
const entryOverheadChars = 2_048
/** Ids are immutable, but a development registry reuses them after a restart. */
const refreshAfterMs: Millis = 300_000
/** The lookup of a missing id takes two requests: with the subject, and without. */
const failedLookupsMax = 10
const scopesMax = 1_000

/** Each context counts its own ids, and only the registry knows the context of a subject. */
export interface SchemaName {
  readonly id: SchemaId
  readonly subject: string
}

const keyOf = ({ id, subject }: SchemaName): string => `${id} ${subject}`

/** Schemas by id and subject, and recent failures to get or use them. */
export class SchemaCache {
  private readonly clock: Clock
  private readonly client: RegistryClient
  private readonly entries = new BoundedCache<string, { readonly found: Schema | Problem; readonly expiresAt: Millis }>(cachedCharsMax)
  private readonly failures = new BoundedCache<string, { count: number; readonly expiresAt: Millis }>(scopesMax)
  private absentUntil: Millis = -Infinity

  constructor(clock: Clock, client: RegistryClient) {
    this.clock = clock
    this.client = client
  }

  /**
   * Null if there is no registry. Other binary data can look like a new schema id in every record, so the failed lookups of each `scope`
   * have a rate limit.
   */
  async get(name: SchemaName, scope: string): Promise<Schema | Problem | null> {
    const now = this.clock.mono()
    const entry = this.entries.get(keyOf(name))
    if (entry !== undefined && now < entry.expiresAt) return entry.found
    const stale = entry !== undefined && 'schema' in entry.found ? entry.found : null
    if (now < this.absentUntil) return stale
    const recent = this.failures.get(scope)
    const failures = recent !== undefined && now < recent.expiresAt ? recent : { count: 0, expiresAt: now + retryAfterMs }
    this.failures.set(scope, failures)
    if (failures.count >= failedLookupsMax)
      return stale ?? { problem: `the schema was not requested, because the lookups of ${failedLookupsMax} other ids have just failed` }
    try {
      return this.set(name, await this.client.schema(name.id, name.subject))
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
      if (error.kind === 'absent') {
        this.absentUntil = now + retryAfterMs
        return stale
      }
      if (error.kind !== 'unavailable') failures.count += 1
      return this.set(name, stale ?? { problem: error.message, isRegistryFailure: error.kind !== 'missing' })
    }
  }

  set(name: SchemaName, found: Schema | Problem): Schema | Problem {
    const [lifetimeMs, chars] = 'schema' in found ? [refreshAfterMs, found.chars] : [retryAfterMs, 0]
    this.entries.set(keyOf(name), { found, expiresAt: this.clock.mono() + lifetimeMs }, entryOverheadChars + chars)
    return found
  }
}
