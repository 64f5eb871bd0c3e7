// The objects of one history in a cluster's folder. Code that reads through this view cannot see another history.
import { type ObjectStore, pagesOf } from '../../base/object-store.ts'
import { isInLineage, type Lineage } from './lineage.ts'
import { stampedKey, stampOf, withoutStamp } from './claims.ts'

/**
 *   segment   Its id has a stamp.
 *   marker    Any other object of a partition. It is stored with a stamp after its key.
 *   topic     An object in a topic's own folder. It may be overwritten, so each take-over starts a separate one.
 */
export function keyKindOf(key: string): 'segment' | 'marker' | 'topic' | 'other' {
  const [, topic = '', name = '', partitionObject] = key.split('/')
  if (key.endsWith('/') || name === '' || !topic.includes('-')) return 'other'
  if (partitionObject === undefined || !/^\d+$/.test(name)) return 'topic'
  return /^\d{20}\./.test(partitionObject) ? 'segment' : 'marker'
}

export function storedTopicKey(key: string, { generation, branch }: Lineage): string {
  return stampedKey(key, generation === 0 ? null : { branch, sequence: 0 })
}

export function isInHistory(storedKey: string, lineage: Lineage): boolean {
  if (keyKindOf(storedKey) === 'topic') return storedKey === storedTopicKey(withoutStamp(storedKey), lineage)
  const stamp = stampOf(storedKey)
  return stamp === null || isInLineage(lineage, stamp)
}

/** Finds the objects behind the keys of a view. A marker that was written twice has two. */
export async function storedKeysOf(store: ObjectStore, keys: readonly string[], lineage: Lineage): Promise<string[]> {
  const markers = new Set(keys.filter((key) => keyKindOf(key) === 'marker'))
  const stored = keys.filter((key) => !markers.has(key)).map((key) => (keyKindOf(key) === 'topic' ? storedTopicKey(key, lineage) : key))
  for (const folder of new Set(Array.from(markers, (key) => `${key.split('/', 3).join('/')}/`))) {
    // Markers follow all segments in key order.
    for await (const objects of pagesOf(store, folder, { after: `${folder}9` }))
      stored.push(...objects.map((it) => it.key).filter((key) => markers.has(withoutStamp(key))))
  }
  return stored.filter((key) => isInHistory(key, lineage))
}

/** `lineageOf` returns the history to show of a key's cluster, or undefined to show all objects. */
export function historyView(store: ObjectStore, lineageOf: (key: string) => Lineage | undefined): ObjectStore {
  const refuse = () => Promise.reject(new TypeError('A view of a history is read-only'))
  return {
    url: store.url,
    put: refuse,
    delete: refuse,
    close: () => store.close(),
    get: async (key, range) => {
      const lineage = keyKindOf(key) === 'segment' ? undefined : lineageOf(key)
      const stored = lineage === undefined ? [] : await storedKeysOf(store, [key], lineage)
      return store.get(stored.at(-1) ?? key, range)
    },
    list: async (prefix, options) => {
      const { objects, next } = await store.list(prefix, options)
      const lineage = lineageOf(prefix)
      const own = objects.filter((it) => lineage === undefined || isInHistory(it.key, lineage))
      return { objects: own.map((it) => ({ ...it, key: withoutStamp(it.key) })), next }
    },
  }
}
