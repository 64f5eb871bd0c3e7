import { dirname, join } from 'node:path'
import type { Log } from '../base/ports.ts'
import { bitnamiDefaults, isForBitnami } from '../config/images/bitnami.ts'
import { clusterIdOfEnvironment } from '../config/images/cluster-id.ts'
import { unsupportedImageFeatures } from '../config/images/unsupported.ts'
import { brokerKey } from '../config/layers.ts'
import {
  brokerVariables,
  type Environment,
  imageRootOf,
  impliedListeners,
  propertiesOfEnvironment,
  replacesSingleNode,
  singleNodeProperties,
  unprefixedBrokerVariables,
  type VariableEntry,
} from '../config/environment.ts'
import { exitCodes, StartProblem, usageProblem } from './exit-codes.ts'
import { writeDenial } from './image/write-denial.ts'
import { kafkaLogDirectory, localListeners, localLogDirectory } from './local-defaults.ts'
import { entryOfOverride } from './server-properties.ts'
import { systemCodeOf } from './system/file-errors.ts'

/** The arguments of `odradek server`. */
export interface ServerArguments {
  readonly file: string | undefined
  readonly fromEnv: boolean
  /** `name=value`. */
  readonly overrides: readonly string[]
}

/** The sources of a node's configuration, lowest precedence first. */
export interface ServerSources {
  readonly path: string | null
  readonly variables: readonly VariableEntry[]
  readonly overrides: readonly string[]
}

/** The `apache/kafka` image reads this file if it exists. */
const mountedFile = '/mnt/shared/config/server.properties'

export function usesEnvironment({ file, fromEnv }: ServerArguments): boolean {
  return fromEnv || file === undefined
}

/** Chooses the sources, and warns about broker settings in an environment that is not used. @throws StartProblem if there is no source */
export function sourcesOf(given: ServerArguments, environment: Environment, exists: (path: string) => boolean, log: Log): ServerSources {
  const { overrides } = given
  const settings = brokerVariables(environment)
  if (!usesEnvironment(given)) {
    if (settings.length > 0) {
      const message = `These environment variables are ignored: ${settings.join(', ')}. Add --from-env to apply them over the file.`
      log.write('warn', 'property-warning', message)
    }
    return { path: given.file ?? null, variables: [], overrides }
  }
  const root = imageRootOf(environment)
  const isPresent = (file: string): boolean => (root === null ? existsOnHost(file, exists, log) : existsInImage(file, exists))
  const path = given.file ?? (isPresent(mountedFile) ? mountedFile : null)
  const own = propertiesOfEnvironment(environment)
  // A file is complete, and no image applies its defaults or its own variables to one.
  const defaults = root === null || path !== null ? [] : adaptToOtherImages(environment, own, (it) => isPresent(join(root, it)))
  const variables = [...defaults, ...own]
  const isConfigured = variables.some(({ name }) => brokerKey(name) !== undefined && replacesSingleNode(name))
  const isSingleNode = path === null && !isConfigured && overrides.length === 0
  if (isSingleNode && root !== null) refuseOtherDialect(environment)
  // A forgotten argument must not start an empty node.
  if (isSingleNode && !given.fromEnv && clusterIdOfEnvironment(environment) === null) {
    throw usageProblem(
      'No configuration was found. Pass a server.properties file, set KAFKA_PROCESS_ROLES and the other KAFKA_* variables, or add --from-env to run one node with default settings.',
    )
  }
  const sources = { path, variables, overrides: isSingleNode ? singleNodeProperties(variables) : overrides }
  return path === null && root === null ? withLocalDefaults(sources, isSingleNode, environment, exists) : sources
}

/** Outside the image, /mnt/shared can be a directory of other users that has nothing to do with this node. */
function existsOnHost(path: string, exists: (path: string) => boolean, log: Log): boolean {
  try {
    return exists(path)
  } catch (error) {
    if (systemCodeOf(error) !== 'EACCES') throw error
    log.write('warn', 'property-warning', `This user may not look up ${path} (EACCES), so the node starts without that file.`)
    return false
  }
}

/** A volume often belongs to the user of another image. @throws StartProblem if this user may not enter it */
function existsInImage(path: string, exists: (path: string) => boolean): boolean {
  try {
    return exists(path)
  } catch (error) {
    if (systemCodeOf(error) !== 'EACCES') throw error
    throw new StartProblem(exitCodes.directory, `Cannot look up ${path} (EACCES). ${writeDenial(dirname(path)) ?? ''}`.trim())
  }
}

/** The default node would advertise localhost, and keep its records outside the file's volume. @throws StartProblem */
function refuseOtherDialect(environment: Environment): void {
  const variables = unprefixedBrokerVariables(environment)
  if (variables.length === 0) return
  throw usageProblem(
    `This image does not read ${variables.join(', ')}, so the file seems to be written for another Kafka image. ` +
      'Configure the node with KAFKA_* variables, including KAFKA_ADVERTISED_LISTENERS, and KAFKA_LOG_DIRS for a volume. ' +
      'For a single node with default settings, remove the unread variables.',
  )
}

/** @throws StartProblem */
function withLocalDefaults(
  { variables, overrides }: ServerSources,
  isSingleNode: boolean,
  environment: Environment,
  exists: (path: string) => boolean,
): ServerSources {
  const values = new Map([...variables, ...overrides.map(entryOfOverride)].map((it) => [it.name, it.value]))
  const added: string[] = []
  if (isSingleNode || !values.has('listeners')) {
    const standard = values.get('listeners') ?? impliedListeners(variables)[0]?.value ?? 'PLAINTEXT://:9092'
    added.push(`listeners=${localListeners(standard, values.get('advertised.listeners') ?? '')}`)
  }
  if (!values.has('log.dirs') && !values.has('log.dir')) {
    const temporary = isSingleNode ? '/tmp/kraft-combined-logs' : kafkaLogDirectory
    added.push(`log.dirs=${localLogDirectory(environment, temporary, exists)}`)
  }
  const kept = isSingleNode ? overrides.filter((it) => entryOfOverride(it).name !== 'listeners') : overrides
  return { path: null, variables, overrides: [...kept, ...added] }
}

/** Returns the defaults of the image that the variables were written for. @throws StartProblem if they need a feature that ours lacks */
function adaptToOtherImages(
  environment: Environment,
  variables: readonly VariableEntry[],
  exists: (path: string) => boolean,
): readonly VariableEntry[] {
  const refusals = unsupportedImageFeatures(environment, variables, exists)
  if (refusals.length > 0) throw usageProblem(refusals)
  return isForBitnami(environment) ? bitnamiDefaults(environment, variables) : []
}
