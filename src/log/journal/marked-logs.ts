import { type Disk, DiskError, isOutOfFiles } from '../../base/ports.ts'
import { isDeletedName, isStrayName, parseFutureName, parsePartitionName } from '../directory-names.ts'
import { segmentName } from '../segments/segment.ts'
import { isOriginName, type ParsedMarker, parseMarkerName } from './markers.ts'

export interface FoundMarker extends ParsedMarker {
  readonly path: string
  readonly directory: string
  readonly segmentPath: string
}

interface Listing {
  readonly directories: readonly string[]
  readonly markers: readonly FoundMarker[]
}

/**
 * The markers in all log directories of a broker, during one start. An operator may have moved a partition away from its journal, so each
 * replay searches all of them. Nothing is listed until a replay asks.
 */
export class MarkedLogs {
  /** By segment path: the bytes below this position are durable, because a replay has written and fsynced them. */
  readonly durableBytes = new Map<string, number>()
  private readonly disk: Disk
  private readonly roots: readonly string[]
  private readonly listings = new Map<string, Listing>()
  private readonly removed = new Set<FoundMarker>()

  constructor(disk: Disk, roots: readonly string[]) {
    this.disk = disk
    this.roots = roots
  }

  /** Throws DiskError for `ownRoot`. Another log directory reports its own failure. */
  markersOf(salt: string, ownRoot: string): readonly FoundMarker[] {
    return this.roots.flatMap((root) => {
      try {
        return this.listingOf(root).markers.filter((it) => it.id.salt === salt && !this.removed.has(it))
      } catch (error) {
        if (root === ownRoot || !(error instanceof DiskError) || isOutOfFiles(error)) throw error
        return []
      }
    })
  }

  /** Throws DiskError. */
  logsIn(root: string): readonly string[] {
    return this.listingOf(root).directories
  }

  /** Their logs no longer depend on a journal, and may be loaded anywhere. Throws DiskError. */
  remove(markers: readonly FoundMarker[]): void {
    const { disk } = this
    for (const marker of markers) {
      disk.remove(marker.path)
      this.removed.add(marker)
    }
    for (const directory of new Set(markers.map((it) => it.directory))) {
      const names = disk.descriptors.waitingIfShort(() => disk.list(directory))
      if (names.every((it) => parseMarkerName(it) === null))
        for (const name of names.filter(isOriginName)) disk.remove(`${directory}/${name}`)
    }
  }

  private listingOf(root: string): Listing {
    const listing = this.listings.get(root) ?? list(this.disk, root)
    this.listings.set(root, listing)
    return listing
  }
}

function list(disk: Disk, root: string): Listing {
  const directories: string[] = []
  const markers: FoundMarker[] = []
  for (const directory of disk.list(root).flatMap((it) => (isLogName(it) ? `${root}/${it}` : []))) {
    const names = disk.isDirectory(directory) ? listUnlessForeign(disk, directory) : null
    if (names === null) continue
    directories.push(directory)
    for (const name of names) {
      const marker = parseMarkerName(name)
      if (marker === null) continue
      markers.push({
        ...marker,
        directory,
        path: `${directory}/${name}`,
        segmentPath: `${directory}/${segmentName(marker.baseOffset)}.log`,
      })
    }
  }
  return { directories, markers }
}

/** Deleted and set-aside logs are completed too, because a topic can be restored from them. */
function isLogName(name: string): boolean {
  return parsePartitionName(name) !== null || parseFutureName(name) !== null || isDeletedName(name) || isStrayName(name)
}

/** Returns null for a stray log that another user has copied here. The broker cannot have written to it. */
function listUnlessForeign(disk: Disk, directory: string): readonly string[] | null {
  try {
    return disk.list(directory)
  } catch (error) {
    if (error instanceof DiskError && error.code === 'EACCES' && isStrayName(directory)) return null
    throw error
  }
}
