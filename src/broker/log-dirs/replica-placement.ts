import type { NodeId, Uuid } from '../../base/units.ts'
import {
  DIRECTORY_LOST,
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  directoryOf,
  isInIsrOrElr,
  type PartitionImage,
} from '../../metadata/partition-image.ts'

/** The properties of a log directory that placement depends on. */
export interface PlacementDirectory {
  readonly identity: { readonly directoryId: Uuid } | null
  readonly logs: ReadonlyMap<string, { readonly logEndOffset: number }>
  readonly isFull: boolean
  /** Whether the directory has this log, open or not. A log that could not open on a full disk still holds the replica's data. */
  holds(name: string): boolean
}

/**
 * The directory in which to open a replica. `offline`: its directory has failed. `lost`: the data that the metadata relies on is missing.
 */
export type Placement<P extends PlacementDirectory> = P | 'offline' | 'lost'

/**
 * Chooses the log directory of a replica (KIP-858). The metadata assigns a directory to each replica. Invariants:
 *
 *  1. A replica opens in the directory that holds its log. Without a log it is created in the directory that AlterReplicaLogDirs requested
 *     (`preferred`), else in the assigned one, else in the online directory with the fewest logs (LogManager.nextLogDirs), avoiding full
 *     ones. A cordoned directory (KIP-1066) gets an unassigned replica only if every online directory is cordoned.
 *  2. A replica in a failed directory stays offline until that directory is back, because an empty log elsewhere would pass for its data. A
 *     directory that failed before its id was read may be any missing directory (`someUnknown`).
 *  3. A replica in the ISR or ELR is not opened if this broker does not have its directory (the disk was replaced, or removed from
 *     `log.dirs`). The cluster relies on its data and must not get an empty or older log. Any other replica opens in any directory and
 *     catches up; the metadata learns its directory when it joins the ISR.
 *  4. The broker reports a replica's directory if the metadata has none (UNASSIGNED, MIGRATING) or has another of this broker's
 *     directories. It reports a replica whose directory is LOST or gone only in the ISR or ELR. Either the replica is the last in-sync
 *     one after all, or it has caught up under a Kafka controller, which does not record the directory of a replica that joins the ISR.
 */
export function chooseDirectory<P extends PlacementDirectory>(
  state: PartitionImage,
  broker: NodeId,
  name: string,
  healthy: readonly P[],
  failed: readonly P[],
  hasUnknownDirectories: boolean,
  preferred?: P,
  cordoned: readonly P[] = [],
): Placement<P> {
  const assigned = directoryOf(state, broker) ?? DIRECTORY_MIGRATING
  if (failed.some((it) => idOf(it) === assigned)) return 'offline'
  if (hasUnknownDirectories && assigned !== DIRECTORY_LOST && isGone(assigned, healthy)) return 'offline'
  const assignedDirectory = healthy.find((it) => idOf(it) === assigned)
  const holder = assignedDirectory?.holds(name) === true ? assignedDirectory : holderOf(name, healthy)
  if (isGone(assigned, healthy) && isInIsrOrElr(state, broker)) return assigned === DIRECTORY_LOST && holder !== undefined ? holder : 'lost'
  const uncordoned = healthy.filter((it) => !cordoned.includes(it))
  return holder ?? uncordoned.find((it) => it === preferred) ?? assignedDirectory ?? fewest(uncordoned) ?? fewest(healthy) ?? 'offline'
}

/** The directory to report for an open replica; null if the metadata is correct or will be corrected when the replica joins the ISR. */
export function directoryToReport(state: PartitionImage, broker: NodeId, actual: Uuid, own: readonly PlacementDirectory[]): Uuid | null {
  const assigned = directoryOf(state, broker)
  if (assigned === undefined || assigned === actual) return null
  if (!isGone(assigned, own)) return actual
  return isInIsrOrElr(state, broker) ? actual : null
}

/** A creation that failed can leave an empty log beside the one that replaced it. */
function holderOf<P extends PlacementDirectory>(name: string, directories: readonly P[]): P | undefined {
  return directories.find((it) => (it.logs.get(name)?.logEndOffset ?? 0) > 0) ?? directories.find((it) => it.holds(name))
}

/** Whether the metadata assigns a directory that this broker does not have. */
function isGone(assigned: Uuid, own: readonly PlacementDirectory[]): boolean {
  if (assigned === DIRECTORY_UNASSIGNED || assigned === DIRECTORY_MIGRATING) return false
  return !own.some((it) => idOf(it) === assigned)
}

function idOf(directory: PlacementDirectory): Uuid | undefined {
  return directory.identity?.directoryId
}

function fewest<P extends PlacementDirectory>(directories: readonly P[]): P | undefined {
  return directories.reduce<P | undefined>((best, it) => (best === undefined || isBetter(it, best) ? it : best), undefined)
}

function isBetter(one: PlacementDirectory, other: PlacementDirectory): boolean {
  return one.isFull === other.isFull ? one.logs.size < other.logs.size : other.isFull
}
