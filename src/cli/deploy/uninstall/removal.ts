// The host's side of `odradek deploy uninstall`. The order of `erase` makes it safe to interrupt:
//
// 1. The tombstone is written, so the node is never installed again.
// 2. Each meta.properties is renamed, so no release starts on a part of the data. The renamed file still proves the directory's owner.
// 3. The data is deleted, then the program, and last the settings and the manifest, from which a repeated run finds the rest.
import { lstatSync, readdirSync, readFileSync, readlinkSync, realpathSync, renameSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { TopicPartition } from '../../../base/units.ts'
import { parseBrokerDirectoryName, parsePartitionName } from '../../../log/directory-names.ts'
import { metaPropertiesName } from '../../../node/meta-properties-name.ts'
import { systemCodeOf } from '../../../node/system/file-errors.ts'
import { pathExists, removeTree, unlessMissing } from '../../../node/system/files.ts'
import { programPath } from '../hosts/archive.ts'
import { logDirectories } from '../hosts/remote/added-directories.ts'
import type { Releases } from '../hosts/remote/releases.ts'
import type { Manifest } from '../description.ts'
import { replaceFile, syncDirectory } from '../files.ts'
import { settingsOf } from '../merge-settings.ts'
import { hasSystemd, runTool, serviceOf, unitFile } from '../service.ts'
import { tombstoneName } from './tombstone.ts'

export type Identity = Pick<Manifest, 'clusterId' | 'nodeId' | 'directoryId'>

export interface Inventory {
  /** `unused`: a first voter that never joined a quorum. `erasing`: an uninstall was interrupted. Otherwise, and in doubt, `used`. */
  readonly stage: 'unused' | 'used' | 'erasing'
  readonly directories: readonly string[]
  /** Configured directories without this node's meta.properties, such as an unmounted disk. They stay. */
  readonly unknown: readonly string[]
  /** Includes set-aside logs, and those of deleted topics. */
  readonly logs: readonly (TopicPartition & { readonly bytes: number })[]
}

const renamedIdentity = 'uninstalling.properties'
/** The files of a log directory (docs/reference/server.md), with their temporary forms. */
const dataFile =
  /^(?:\.odradek[_-]|odradek-journal|\.kafka_cleanshutdown|\.lock$|\.?meta\.properties\.|bootstrap\.checkpoint|[a-z-]+-offset-checkpoint|node\.\d+\.formatted)/
const configFile = /^(?:apply|\.?(?:(?:server|applied)\.properties|(?:ca|public-ca|node|public)\.pem)(?:\.edited(?:\.\d+)?|\.[\da-f]{8})?)$/

export function inventory(root: string, config: string, node: Identity): Inventory {
  const configured = [...logDirectories(config), settingsOf(config).get('metadata.log.dir') ?? []].flat()
  // The unit also names directories that have left log.dirs.
  const candidates = [...configured, ...serviceOf(textOf(join(root, unitFile))).directories]
  const directories = [...new Set(candidates.flatMap((it) => ownDirectories(it, node.clusterId, node.nodeId)))]
  const unknown = configured.filter((it) => !pathExists(it) || !directories.includes(realpathSync(it)))
  const logs = directories.flatMap(pathsIn).flatMap((path) => {
    const log = partitionAt(path)
    if (log === null || log.topic === '__cluster_metadata') return []
    const segments = pathsIn(path).filter((it) => it.endsWith('.log'))
    return { ...log, bytes: segments.reduce((sum, it) => sum + (unlessMissing(() => lstatSync(it).size) ?? 0), 0) }
  })
  const has = (name: string): boolean => directories.some((it) => pathExists(join(it, name)))
  const isErasing = pathExists(join(root, 'etc/odradek', tombstoneName(node.directoryId))) && !has(metaPropertiesName)
  const isUnused = has('.odradek-formatted') && logs.length + unknown.length === 0
  return { stage: isErasing ? 'erasing' : isUnused ? 'unused' : 'used', directories, unknown, logs }
}

/** Returns the paths that stay. */
export function erase(root: string, releases: Releases, node: Identity, { directories }: Inventory): readonly string[] {
  const etc = join(root, 'etc/odradek')
  checkUnlocked(directories)
  replaceFile(join(etc, tombstoneName(node.directoryId)), `${JSON.stringify(node)}\n`)
  for (const directory of directories) {
    unlessMissing(() => renameSync(join(directory, metaPropertiesName), join(directory, renamedIdentity)))
    syncDirectory(directory)
  }
  for (const directory of directories) {
    const isEmptiedBroker = (path: string): boolean => parseBrokerDirectoryName(basename(path)) !== null && pathsIn(path).length === 0
    remove(pathsIn(directory).filter((it) => dataFile.test(basename(it)) || partitionAt(it) !== null || isEmptiedBroker(it)))
    remove([join(directory, renamedIdentity)])
  }
  remove([join(root, unitFile)].filter(pathExists))
  if (hasSystemd(root)) runTool('systemctl', 'daemon-reload')
  const link = join(root, 'usr/local/bin/odradek')
  if (targetOf(link) === join(releases.link, programPath)) remove([link])
  releases.select(null)
  releases.prune(null)
  remove(pathsIn(etc).filter((it) => configFile.test(basename(it))))
  remove([join(etc, 'node.json')])
  const left = [...directories, etc, dirname(releases.link), join(root, `${unitFile}.d`)].flatMap(pathsIn)
  return [...left, join(root, 'etc/default/odradek')].filter((it) => pathExists(it) && !/^(?:uninstalled-|lost\+found$)/.test(basename(it)))
}

/** The directories of further brokers come before their parent. */
function ownDirectories(path: string, clusterId: string, nodeId: number): string[] {
  const identity = settingsOf(textOf(join(path, metaPropertiesName)) || textOf(join(path, renamedIdentity)))
  if (identity.get('cluster.id') !== clusterId || identity.get('node.id') !== String(nodeId)) return []
  const brokers = pathsIn(path).flatMap((it) => {
    const id = parseBrokerDirectoryName(basename(it))
    return id === null ? [] : ownDirectories(it, clusterId, id)
  })
  return [...brokers, realpathSync(path)]
}

/** A link, or a nested log directory with a name such as disk-2, is no partition. */
function partitionAt(path: string): TopicPartition | null {
  if (unlessMissing(() => lstatSync(path).isDirectory()) !== true || pathExists(join(path, metaPropertiesName))) return null
  return parsePartitionName(basename(path).replace(/(?:\.\w+)?-(?:delete|stray|future)$/, ''))
}

/** Finds a node that systemd did not start. The host program lacks the native package that takes kernel locks. */
function checkUnlocked(directories: readonly string[]): void {
  const locks = directories.map((it) => join(it, '.lock')).filter(pathExists)
  for (const path of locks.length === 0 ? [] : pathsIn('/proc')) {
    const open = unlessCode(() => pathsIn(join(path, 'fd')).map(targetOf), 'EACCES', 'ESRCH')
    const lock = locks.find((it) => open?.includes(it))
    if (lock !== undefined) throw new Error(`Process ${basename(path)} still uses ${dirname(lock)}. Stop it.`)
  }
}

function remove(paths: readonly string[]): void {
  for (const path of paths) removeTree(path)
  for (const parent of new Set(paths.map(dirname))) syncDirectory(parent)
}

const pathsIn = (path: string): string[] => unlessMissing(() => readdirSync(path).map((it) => join(path, it))) ?? []
const textOf = (path: string): string => unlessMissing(() => readFileSync(path, 'utf8')) ?? ''
const targetOf = (path: string): string | null => unlessCode(() => readlinkSync(path), 'ENOENT', 'ENOTDIR', 'EINVAL')

/** Null after one of these errors. */
function unlessCode<T>(work: () => T, ...codes: readonly string[]): T | null {
  try {
    return work()
  } catch (error) {
    if (codes.includes(systemCodeOf(error) ?? '')) return null
    throw error
  }
}
