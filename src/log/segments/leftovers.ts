import type { Disk } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { isOriginName, parseMarkerName } from '../journal/markers.ts'
import type { OpenFiles } from '../open-files.ts'
import { lookupWindowBytes, runNow, scanBatches } from './scan.ts'
import { segmentName, segmentSuffix } from './segment.ts'

const replacedSuffixes = [
  segmentSuffix.log,
  segmentSuffix.index,
  segmentSuffix.timeIndex,
  segmentSuffix.txnIndex,
  segmentSuffix.txnChecksum,
]
const logFile = /^(\d{20})\.log$/
const indexFile = /^(\d{20})\.(index|timeindex|txnindex|txnchecksum|corrupt)$/
const swapFile = /^(\d{20})\.log\.swap$/
const cleanedFile = /^(\d{20})\.\w+\.cleaned$/

/**
 * Finishes the deletions and segment replacements that a crash interrupted (LogLoader.removeTempFilesAndCollectSwapFiles). It deletes
 * `.deleted`, `.cleaned` and `.tmp` files and orphaned indexes, and moves complete `.swap` segments into place. Returns the remaining file
 * names. It also deletes the journal's markers, whose segments must be fsynced. Throws DiskError.
 */
export function cleanUpLeftovers(disk: Disk, files: OpenFiles, directory: string): ReadonlySet<string> {
  const names = new Set(disk.list(directory))
  const remove = (name: string): void => {
    disk.remove(`${directory}/${name}`)
    names.delete(name)
  }
  const cleaned = Math.min(Infinity, ...basesOf(names, cleanedFile))
  for (const name of [...names]) {
    const unfinished = name.endsWith('.swap') && Number(name.slice(0, 20)) >= cleaned
    if (name.endsWith('.deleted') || name.endsWith('.cleaned') || name.endsWith('.tmp') || unfinished) remove(name)
  }
  // A marker must not outlast its file, whose name a swap reuses.
  for (const name of [...names]) if (parseMarkerName(name) !== null || isOriginName(name)) remove(name)
  completeSwaps(disk, files, directory, names, remove)
  for (const name of [...names]) {
    const base = indexFile.exec(name)?.[1]
    if (base !== undefined && !names.has(base + segmentSuffix.log)) remove(name)
  }
  return names
}

/** The base offsets of the `.log` files among `names`, in ascending order. */
export function segmentBases(names: Iterable<string>): readonly Offset[] {
  return basesOf(names, logFile)
}

function basesOf(names: Iterable<string>, pattern: RegExp): readonly Offset[] {
  const bases: Offset[] = []
  for (const name of names) {
    const base = pattern.exec(name)?.[1]
    if (base !== undefined) bases.push(Number(base))
  }
  return bases.sort((a, b) => a - b)
}

function completeSwaps(disk: Disk, files: OpenFiles, directory: string, names: Set<string>, remove: (name: string) => void): void {
  for (const base of basesOf(names, swapFile)) {
    const end = endOfSwap(files, `${directory}/${segmentName(base)}.log.swap`)
    // The old indexes are deleted too. The new segment's indexes are `.swap` files, or recovery rebuilds them.
    for (const old of segmentBases(names)) {
      if (old < base || old >= end) continue
      for (const suffix of replacedSuffixes) if (names.has(segmentName(old) + suffix)) remove(segmentName(old) + suffix)
    }
  }
  for (const name of [...names].filter((candidate) => candidate.endsWith('.swap'))) {
    const finalName = name.slice(0, -'.swap'.length)
    disk.rename(`${directory}/${name}`, `${directory}/${finalName}`)
    names.delete(name)
    names.add(finalName)
  }
}

function endOfSwap(files: OpenFiles, path: string): Offset {
  const file = files.use(path)
  let end = 0
  const scan = scanBatches({ from: 0, until: file.size(), checkCrc: false, windowBytes: lookupWindowBytes }, (header) => {
    end = header.lastOffset + 1
    return 'continue'
  })
  runNow(scan, file)
  files.forget(path)
  return end
}
