// Keeps the brokers of `--brokers per-directory` with their replicas when `log.dirs`, the mounts or the mode change.
//
// - Each entry of `log.dirs` names its broker in a file. Once it does, a further broker checks only that entry.
// - The first entry also lists all entries. The first broker reads another entry only while that list differs from the configuration.
// - A start in another mode deletes these files, because any broker may then use any entry.
import { join } from 'node:path'
import type { Disk } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { needsReplay } from '../../log/journal/version-guard.ts'
import { findBootstrap } from '../../metadata/quorum/bootstrap.ts'
import { metadataTopic } from '../../metadata/quorum/metadata-log.ts'
import { exitCodes, StartProblem, usageProblem } from '../exit-codes.ts'
import { isOnDeadDisk, lockExistingDirectories, readIdentity, workingLogDirs } from '../log-directories.ts'
import { checkNoBrokerIsLeftOut, furtherBrokersIn, replicaIn } from './directories.ts'
import { brokerDirectory, brokerIdAt, brokerIdsOf } from './layout.ts'

const ownerName = '.odradek-owner'
/** One line of `<broker id>=<entry>` for each further broker. */
const listName = '.odradek-brokers'
const orderRemedy = 'Check the mounts and the order of log.dirs; append new directories at the end.'

/** Checks and records that broker `index` of `node` is the only user of its entry. Throws StartProblem or DiskError. */
export function claimDirectory(disk: Disk, node: ServerConfig, index: number): void {
  const entry = node.logDirs[index] ?? ''
  checkEntry(disk, node, index)
  const isClaimed = disk.exists(join(entry, ownerName))
  if (index === 0) updateList(disk, node, entry)
  else if (!isClaimed) {
    // All brokers start at once. This one must not take a disk, or register without its replicas, in a layout that the first refuses.
    checkEntry(disk, node, 0)
    checkedNewList(disk, node)
  }
  if (!isClaimed) disk.replaceSmallSync(join(entry, ownerName), `${brokerIdAt(node, index)}\n`)
}

/** For a node whose brokers each use every entry. Throws StartProblem or DiskError. */
export function shareDirectories(disk: Disk, node: ServerConfig): void {
  checkNoBrokerIsLeftOut(disk, node)
  const existing = (name: string): string[] => workingLogDirs(disk, node).filter((it) => disk.exists(join(it, name)))
  // With swapped disks, a voter would start without its log, and the deletion below would remove the evidence.
  if (existing(ownerName).includes(node.metadataLogDir)) checkOwner(disk, node.metadataLogDir, node.nodeId)
  for (const entry of existing(listName)) checkRemovedEntries(disk, node, join(entry, listName))
  for (const name of [listName, ownerName]) {
    for (const entry of existing(name)) whileLocked(disk, entry, () => disk.remove(join(entry, name)))
  }
}

function updateList(disk: Disk, node: ServerConfig, first: string): void {
  const text = checkedNewList(disk, node)
  if (text !== null) whileLocked(disk, first, () => disk.replaceSmallSync(join(first, listName), text))
}

/** Checks the added and the removed entries. Null if the list is unchanged. */
function checkedNewList(disk: Disk, node: ServerConfig): string | null {
  const file = join(node.logDirs[0] ?? '', listName)
  const recorded = linesOf(disk, file)
  const lines = node.logDirs.map((entry, index) => `${brokerIdAt(node, index)}=${entry}`)
  if (lines.slice(1).join() === recorded.join()) return null
  for (const [index, entry] of node.logDirs.entries()) {
    if (index > 0 && !recorded.includes(lines[index] ?? '') && !isOnDeadDisk(disk, entry)) checkEntry(disk, node, index)
  }
  checkRemovedEntries(disk, node, file)
  return `${lines.slice(1).join('\n')}\n`
}

function checkEntry(disk: Disk, node: ServerConfig, index: number): void {
  const [entry = '', id] = [node.logDirs[index], brokerIdAt(node, index)]
  const identity = readIdentity(disk, entry)
  if (identity === null) {
    const remedy = "Check its mount. Format a new disk with 'odradek storage format --ignore-formatted'."
    throw new StartProblem(exitCodes.directory, `${entry} is not formatted. ${remedy}`)
  }
  const refuse = (problem: string): never => {
    throw usageProblem(`Cannot give ${entry} to broker ${id}: ${problem}`)
  }
  if (identity.nodeId !== node.nodeId) refuse(`it was formatted for node ${identity.nodeId}, not for node ${node.nodeId}. Check log.dirs.`)
  checkOwner(disk, entry, id)
  for (const other of [node.nodeId, ...furtherBrokersIn(disk, entry)].filter((it) => it !== id)) {
    const directory = other === node.nodeId ? entry : brokerDirectory(entry, other)
    const replica = replicaIn(disk, directory)
    const remedy = `Start with the earlier --brokers and log.dirs, and run "odradek node move-replicas ${other} --from ${directory} --to DIRECTORY".`
    if (replica !== null) refuse(`broker ${other} has replicas there, such as ${replica}. ${remedy}`)
    if (readIdentity(disk, directory) !== null && needsReplay(disk, directory))
      refuse(`broker ${other} has left a journal there. Run "odradek storage replay-journal".`)
  }
  // A voter that starts on another disk has forgotten its votes.
  const isVoterDisk = entry === node.metadataLogDir && node.zookeeper === null && node.processRoles.includes('controller')
  if (isVoterDisk && !disk.exists(join(entry, `${metadataTopic}-0`)) && findBootstrap(disk, entry) === null)
    refuse(`it was not formatted for the metadata log. ${orderRemedy}`)
}

function checkOwner(disk: Disk, entry: string, id: NodeId): void {
  const file = join(entry, ownerName)
  const [owner = String(id)] = linesOf(disk, file)
  if (owner !== String(id))
    throw usageProblem(
      `Cannot give ${entry} to broker ${id}: it belongs to broker ${owner}. ${orderRemedy} If that broker is drained, delete ${file}.`,
    )
}

function checkRemovedEntries(disk: Disk, node: ServerConfig, file: string): void {
  for (const line of linesOf(disk, file)) {
    const [id, entry] = [parseInt(line), line.slice(line.indexOf('=') + 1)]
    const index = brokerIdsOf(node).indexOf(id)
    const used = node.logDirs.filter((_, at) => (node.serverBrokers.isPerDirectory ? at === index : index >= 0))
    if (used.includes(entry)) continue
    const isReadable = !isOnDeadDisk(disk, entry) && readIdentity(disk, entry) !== null
    if (isReadable && replicaIn(disk, brokerDirectory(entry, id)) === null) continue
    throw usageProblem(
      `Broker ${id} would no longer use ${entry}, which ${isReadable ? 'holds' : 'cannot be read, and may hold'} its replicas. ` +
        `Start with the earlier --brokers and log.dirs, and run "odradek node drain ${id} --replicas". ` +
        `If the disk is lost or has a new path, delete its line in ${file}.`,
    )
  }
}

/** A second start by mistake must not change the files of a running node. */
function whileLocked(disk: Disk, entry: string, change: () => void): void {
  const release = lockExistingDirectories(disk, { logDirs: [], metadataLogDir: entry })
  try {
    change()
    disk.syncDirectoryNow(entry)
  } finally {
    release()
  }
}

function linesOf(disk: Disk, file: string): readonly string[] {
  return disk.exists(file) ? (disk.readSmall(file).toString('utf8').match(/.+/g) ?? []) : []
}
