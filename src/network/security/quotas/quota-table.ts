import { createHash } from 'node:crypto'
import type { QuotasImage } from '../../../metadata/quotas-image.ts'
import { canonicalAddress } from '../../../protocol/inet-address.ts'

export type QuotaKey =
  'producer_byte_rate' | 'consumer_byte_rate' | 'request_percentage' | 'controller_mutation_rate' | 'connection_creation_rate'

/** The quota that applies to a client. */
export interface Quota {
  readonly bound: number
  /** Clients with the same group share the quota. Its length is bounded. */
  readonly group: string
}

/** An entity's name for one entity type: null is the default entity, and undefined means that the entity lacks the type. */
type Name = string | null | undefined

/** A client id may have 32 KiB, so a longer group is replaced by its hash. */
const groupCharsMax = 128

/** The configured values of one quota key, by entity. */
export class QuotaTable {
  private readonly byUser = new Map<Name, Map<Name, number>>()
  private readonly byIp = new Map<Name, number>()

  constructor(image: QuotasImage, key: QuotaKey) {
    for (const { entity, quotas } of image.all()) {
      const bound = quotas.get(key)
      // The controller accepts only positive values, but migrated metadata may hold others.
      if (bound === undefined || !(bound > 0 && bound < Infinity)) continue
      const nameOf = (type: string): Name => entity.find((it) => it.entityType === type)?.entityName
      const [user, clientId, ip] = [nameOf('user'), nameOf('client-id'), nameOf('ip')]
      if (ip !== undefined) this.byIp.set(ip === null ? null : canonicalAddress(ip), bound)
      else this.byUser.set(user, (this.byUser.get(user) ?? new Map<Name, number>()).set(clientId, bound))
    }
  }

  get isEmpty(): boolean {
    return this.byUser.size === 0 && this.byIp.size === 0
  }

  /** Kafka's precedence: the user, the default user, then no user; within each, the client id, the default client id, then no client id. */
  ofClient(user: string, clientId: string): Quota | undefined {
    if (this.byUser.size === 0) return undefined
    return this.find(user, user, clientId) ?? this.find(null, user, clientId) ?? this.find(undefined, null, clientId)
  }

  ofIp(address: string): Quota | undefined {
    const bound = this.byIp.get(address) ?? this.byIp.get(null)
    return bound === undefined ? undefined : { bound, group: address }
  }

  private find(userEntity: Name, user: string | null, clientId: string): Quota | undefined {
    const byClientId = this.byUser.get(userEntity)
    if (byClientId === undefined) return undefined
    const ofClientId = byClientId.get(clientId) ?? byClientId.get(null)
    if (ofClientId !== undefined) return { bound: ofClientId, group: groupOf(user, clientId) }
    const ofUser = user === null ? undefined : byClientId.get(undefined)
    return ofUser === undefined ? undefined : { bound: ofUser, group: groupOf(user, null) }
  }
}

/** The length prefix keeps users and client ids that contain the separator apart. */
function groupOf(user: string | null, clientId: string | null): string {
  const group = `${user === null ? '' : `${user.length}:${user}`}${clientId === null ? '' : `/${clientId}`}`
  return group.length <= groupCharsMax ? group : `#${createHash('sha256').update(group).digest('base64')}`
}
