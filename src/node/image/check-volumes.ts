// Before a node in the container image starts: its directory must be writable, and it should outlast the container.
import { join, relative } from 'node:path'
import type { Log } from '../../base/ports.ts'
import { type Environment, imageRootOf } from '../../config/environment.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'
import { metaPropertiesName } from '../meta-properties-name.ts'
import { pathExists } from '../system/files.ts'
import { contentWriteDenial } from './write-denial.ts'
import { chooseDataDirectory, type DataFacts } from './data-directory.ts'
import { readDataFacts } from './find-data.ts'
import { isInside, isTemporary } from './mounts.ts'

/** A node can start without another log directory, so only that of the metadata log is checked. @throws StartProblem */
export function maybeCheckVolumes(environment: Environment, { metadataLogDir, logDirs }: ServerConfig, log: Log): void {
  const root = imageRootOf(environment)
  if (root === null) return
  const denial = contentWriteDenial(metadataLogDir)
  if (denial !== null) throw new StartProblem(exitCodes.directory, denial)
  const facts = readDataFacts(root)
  const directories = [...new Set([metadataLogDir, ...logDirs])].map((it) => join('/', relative(root, it)))
  const unused = pathExists(join(metadataLogDir, metaPropertiesName)) ? null : unusedDataWarning(directories, facts)
  if (unused !== null) log.write('warn', 'property-warning', unused)
  for (const directory of directories) {
    const warning = volumeWarning(directory, facts)
    if (warning !== null) log.write('warn', 'log-directory-without-volume', warning)
  }
}

/** For a node that starts empty. cp-kafka and Bitnami's image ignore KAFKA_LOG_DIR, so their data lies at the default path in spite of it. */
export function unusedDataWarning(directories: readonly string[], { withData }: DataFacts): string | null {
  const unused = withData.filter((it) => !directories.includes(it))
  if (unused.length === 0) return null
  return (
    `The node starts with empty directories, and does not use the data in ${unused.join(' and ')}. ` +
    'If that is its data, stop the node and set KAFKA_LOG_DIRS to that path.'
  )
}

/** Only an empty volume is advised, because moving the logs onto other data would mix two copies. */
export function volumeWarning(directory: string, facts: DataFacts): string | null {
  if (!isTemporary(directory, facts.mounts)) return null
  const choice = chooseDataDirectory(facts)
  const remedy =
    choice.kind === 'empty-volume' && !isInside(directory, choice.path)
      ? `To use ${choice.path} instead, move the data there and remove the setting that names ${directory}.`
      : 'To keep them, mount one at exactly that path.'
  return `${directory} is on no named volume, so its records can be deleted with the container. ${remedy}`
}
