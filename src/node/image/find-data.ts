// Gathers the facts for `chooseDataDirectory` from the container's file system, and explains a refusal.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parsePartitionName } from '../../log/directory-names.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'
import { metaPropertiesName } from '../meta-properties-name.ts'
import { isMissing } from '../system/file-errors.ts'
import { writeDenial } from './write-denial.ts'
import { chooseDataDirectory, type DataFacts, knownPaths } from './data-directory.ts'
import { parseMounts } from './mounts.ts'

/** Data in one of these, or one level below, is near a known path. `/kafka` is the volume of wurstmeister/kafka. */
const nearbyPaths: readonly string[] = [...knownPaths, '/var/lib/kafka', '/bitnami/kafka', '/kafka']

const metadataLogName = '__cluster_metadata-0'

/** Returns the log directory for a node that sets none. `metadataLogDir` is the value of `metadata.log.dir`. @throws StartProblem */
export function findDataDirectory(root: string, metadataLogDir?: string): string {
  const choice = chooseDataDirectory(readDataFacts(root, metadataLogDir))
  if ('path' in choice) return join(root, choice.path)
  const places = choice.paths.map((it) => describe(join(root, it))).join(' and ')
  const found = choice.kind === 'several-copies' ? 'Data lies in several directories' : 'Data lies outside the default directories'
  throw new StartProblem(exitCodes.directory, `${found}: ${places}. Set KAFKA_LOG_DIRS to the directory that this node must use.`)
}

/** The paths in the result are relative to `root`, the image's root directory. */
export function readDataFacts(root: string, metadataLogDir?: string): DataFacts {
  const entriesOf = (path: string): readonly string[] | null => {
    const entries = list(join(root, path))
    // The node uses that directory in any case. It is a log directory too only if it holds partitions.
    const isForMetadata = metadataLogDir !== undefined && resolve(metadataLogDir) === resolve(join(root, path))
    return isForMetadata && entries?.some(isPartition) === false ? [] : entries
  }
  const withData = knownPaths.filter((it) => entriesOf(it)?.some(isData) ?? true)
  // The subdirectories of a log directory are its partitions, and there may be thousands.
  const parents = withData.length > 0 ? [] : nearbyPaths
  const nearby = new Set(parents.flatMap((path) => [path, ...(entriesOf(path) ?? []).map((it) => `${path}/${it}`)]))
  return {
    withData,
    dataNearby: [...nearby].filter((it) => entriesOf(it)?.includes(metaPropertiesName) === true),
    mounts: parseMounts(readMountInfo(root)),
    writable: knownPaths.filter((it) => writeDenial(join(root, it)) === null),
  }
}

/** Logs count too, so that a directory that has lost its meta.properties is reported and not passed over. */
function isData(name: string): boolean {
  return name === metaPropertiesName || parsePartitionName(name) !== null
}

function isPartition(name: string): boolean {
  return name !== metadataLogName && parsePartitionName(name) !== null
}

/** Empty if there is no such directory, and null if its content is unknown. */
function list(directory: string): readonly string[] | null {
  try {
    return readdirSync(directory)
  } catch (error) {
    return isMissing(error) ? [] : null
  }
}

function readMountInfo(root: string): string {
  try {
    return readFileSync(join(root, 'proc/self/mountinfo'), 'utf8')
  } catch {
    return ''
  }
}

/** The time helps to distinguish the current copy. A running node keeps replacing its checkpoint files, which changes the directory. */
function describe(directory: string): string {
  if (list(directory) === null) return `${directory} (not readable)`
  return `${directory} (last changed ${statSync(directory).mtime.toISOString()})`
}
