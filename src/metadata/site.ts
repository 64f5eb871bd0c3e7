import type { Uuid } from '../base/units.ts'
import type { ClusterImage } from './image.ts'
import { isSwitched, linksOf, mirrorOf, promotionEpochGap, restoreLink } from './mirrors.ts'
import { producerIdRangeStart } from './producer-id-ranges.ts'
import { redirectOf } from './redirect.ts'

/** Tells whether producers can arrive from another cluster. */
export interface Site {
  /** This cluster has a link, or topics that a link created. */
  readonly isLinked: boolean
  /** Some topics have yet to be switched to this cluster. */
  readonly hasMirrors: boolean
  /** Rises with each switch to this cluster; 0 before the first. */
  readonly switchNumber: number
  /** The latest switch was a promotion, not a failover. */
  readonly wasPromoted: boolean
  /** A topic has been switched twice, so a producer of this site may have been on the other one. */
  readonly hasSwitchedBack: boolean
  /** The ids that the linked topics have on the other cluster. */
  readonly sourceTopicIds: ReadonlySet<Uuid>
  /** False for the ids that this cluster has issued since its latest link, which no other producer can have. */
  mayBeShared(producerId: number): boolean
}

export const unlinkedSite: Site = {
  isLinked: false,
  hasMirrors: false,
  switchNumber: 0,
  wasPromoted: false,
  hasSwitchedBack: false,
  sourceTopicIds: new Set(),
  mayBeShared: () => false,
}

/** Reads every topic of a linked cluster. */
export function siteOf(image: ClusterImage): Site {
  const range = producerIdRangeStart(image.nextProducerId)
  // Creating a link leaves the first range.
  if (range === 0) return unlinkedSite
  const states = [...image.topics.names()].flatMap((name) => mirrorOf(image, name) ?? [])
  const mirrors = states.filter(({ link }) => link !== '' && link !== restoreLink)
  if (mirrors.length === 0 && linksOf(image).length === 0) return unlinkedSite
  // A topic that was switched before release 0.4.0, or restored without its link, has only the promotion epoch.
  const switchNumber = mirrors.reduce((max, it) => Math.max(max, it.switchNumber, it.promotionEpoch < 0 ? 0 : 1), 0)
  return {
    isLinked: true,
    hasMirrors: !mirrors.every(isSwitched),
    switchNumber,
    wasPromoted: mirrors.some((it) => it.switchNumber === switchNumber && it.wasPromoted),
    hasSwitchedBack: mirrors.some((it) => it.promotionEpoch >= 2 * promotionEpochGap),
    sourceTopicIds: new Set(mirrors.map((it) => it.sourceTopicId)),
    mayBeShared: (producerId) => producerId >= 0 && producerIdRangeStart(producerId) !== range,
  }
}

/** Whether clients move between this cluster and the given one, in either direction. */
export function hasSwitchWith(image: ClusterImage, clusterId: string): boolean {
  const isSwitchedFrom = linksOf(image).some((it) => it.sourceClusterId === clusterId && ['promoting', 'stopped'].includes(it.state))
  return isSwitchedFrom || redirectOf(image)?.clusterId === clusterId
}
