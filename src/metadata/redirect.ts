// A source's redirect of its clients to another site. See docs/decisions/0144-redirects.md.
import { addressOf } from '../base/address.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { type Redirect, redirectFields } from '../protocol/messages/redirects.ts'
import type { ClusterImage } from './image.ts'
import { readCached, topicMirrorKey } from './mirrors.ts'

/** In the cluster defaults. Nodes hide and protect every key with this prefix. */
export const redirectKey = `${topicMirrorKey}.redirect`

/**
 * none → draining (open transactions finish) → holding (writes and commits wait) → steering (clients are sent to the destination).
 * A cancelled promotion ends the first two phases. A switch back or `mirror unfence` ends any.
 */
export const redirectPhases = ['draining', 'holding', 'steering'] as const
export type RedirectPhase = (typeof redirectPhases)[number]

/** Null if there is none, or if it is unreadable. An unchanged redirect is the same object. */
export function redirectOf(image: ClusterImage): Redirect | null {
  return readCached(image.configs.clusterDefaults(), redirectKey, parseRedirect)
}

export function parseRedirect(text: string): Redirect | null {
  return parseStruct(redirectFields, text) as Redirect | null
}

export function isSameLink(a: Pick<Redirect, 'clusterId' | 'link'>, b: Pick<Redirect, 'clusterId' | 'link'>): boolean {
  return a.clusterId === b.clusterId && a.link === b.link
}

/** A copy of the destination has its cluster id and its link, but none of its addresses. */
export function sharesAddress(a: Redirect, b: Redirect): boolean {
  const known = new Set(addressesOf(a))
  return addressesOf(b).some((it) => known.has(it))
}

export function addressesOf({ listeners }: Redirect): string[] {
  return [...new Set(listeners.flatMap((it) => it.brokers.map(addressOf)))]
}
