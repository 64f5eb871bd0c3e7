import type { ObjectStore } from '../../../base/object-store.ts'
import { stampedKey } from '../../../log/remote/claims.ts'
import { historyView, keyKindOf, storedKeysOf, storedTopicKey } from '../../../log/remote/history-view.ts'
import type { BucketOwner } from './bucket-owner.ts'

/**
 * The store as all tiering jobs see it (TS-10, TS-11). It lists only this cluster's history, changes nothing without a claim, and skips
 * the deletion of objects that a displaced history needs.
 */
export function ownedStore(store: ObjectStore, owner: BucketOwner): ObjectStore {
  return {
    ...historyView(store, () => owner.ownership),
    put: async (key, body) => {
      const kind = keyKindOf(key)
      if (kind === 'marker') return store.put(stampedKey(key, await owner.claim()), body)
      await owner.ensureRecentClaim()
      return store.put(kind === 'topic' ? storedTopicKey(key, owner.ownership) : key, body)
    },
    delete: async (keys) => {
      const stored = await storedKeysOf(store, keys, owner.ownership)
      await owner.ensureRecentClaim()
      await store.delete(stored.filter((key) => !owner.isShared(key)))
    },
  }
}
