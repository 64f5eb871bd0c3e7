import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { counted } from '../../admin/counted.ts'
import { addressOf } from '../../base/address.ts'
import { DiskError } from '../../base/ports.ts'
import { developmentPreset } from '../../config/development-preset.ts'
import { schemaRegistryPrefix } from '../../config/schema-registry-settings.ts'
import { isGeneratedProperty, securedProtocol, securityProperties } from '../../node/generated-security.ts'
import { lockFile } from '../../node/system/directory-lock.ts'
import { systemCodeOf } from '../../node/system/file-errors.ts'
import { makeDirectories, pathExists, removeFile, removeTree, unlessMissing } from '../../node/system/files.ts'
import { closeDirectory } from '../../node/system/private-directory.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import {
  type MetadataQuorum,
  describeQuorum,
  type QuorumOptions,
  quorumOf,
  quorumProperties,
  ensembleDirectory,
  kraftName,
} from './metadata-quorum.ts'
import { LayoutProblem } from './layout-problem.ts'
import { escapeProperty, type SecureFiles, securityDirectory, writePrivateFile, writeSecureFiles } from './secure-files.ts'
import { createTemporaryDirectory, isStaleLock, removeAbandoned, temporaryRoot } from './temporary-directory.ts'

/** The offset of a node's controller port from its broker port. */
const controllerPortDistance = 1_000
const httpPortDefault = 9644
export const storeDirectory = 'remote-storage'
const registryListenerKey = 'odradek.schema.registry.listener'
const storeUrlKey = 'odradek.remote.storage.url'

export interface NodeLayout {
  readonly id: number
  readonly port: number
  readonly controllerPort: number
  /** 0 means any free port. */
  readonly httpPort: number
  /** If false, the node takes a free port when `httpPort` is taken. */
  readonly isHttpPortRequired: boolean
  readonly directory: string
  readonly propertiesFile: string
  readonly logFile: string
}

export interface Layout {
  readonly directory: string
  /** Whether the data directory is deleted after all nodes have stopped. */
  readonly isTemporary: boolean
  readonly isSecure: boolean
  /** The store of tiered storage; null without `--tiered`. */
  readonly storeUrl: string | null
  readonly nodes: readonly NodeLayout[]
  /** The names from `--host`, of which the nodes advertise the first. Empty if the cluster listens only on loopback. */
  readonly publicHosts: readonly string[]
  readonly bootstrap: string
  readonly quorum: MetadataQuorum
  /** Unlocks the data directory, and deletes it if it is temporary. Call it after all nodes have stopped. */
  release(): void
}

export interface LayoutOptions extends QuorumOptions {
  readonly nodes: number
  readonly port: number
  readonly httpPort?: number
  readonly host?: string | true
  readonly schemaRegistry?: boolean
  readonly schemaRegistryPort?: number
  readonly data: string
  readonly memory: boolean
  readonly fresh: boolean
  readonly secure?: boolean
  readonly tiered?: boolean
  readonly set: readonly string[]
}

/** Assigns ports and directories, locks the data directory and writes each node's server.properties. Formats and starts nothing. */
export function layOut(options: LayoutOptions, publicHosts: readonly string[] = [], memoryRoot = temporaryRoot()): Layout {
  const isSecure = options.secure === true
  rejectManagedProperties(options.set, isSecure)
  const quorum = quorumOf(options)
  const directory = options.memory ? createTemporaryDirectory(memoryRoot) : openDirectory(options.data)
  const lock = lockDirectory(directory)
  try {
    // After the lock, because --data may name a leftover.
    removeAbandoned(memoryRoot, isAbandoned)
    if (options.fresh && !options.memory) removeEarlierData(directory)
    const { hasStore = false } = checkAndWriteClusterFile(directory, options, describeQuorum(quorum))
    const storeUrl = hasStore || options.tiered === true ? (valueOf(options.set, storeUrlKey) ?? createStore(directory)) : null
    maybeWriteGitignore(directory)
    const nodes = Array.from({ length: options.nodes }, (_, at) => nodeLayout(directory, options, at))
    const write = isSecure ? writePrivateFile : writeFileSync
    for (const place of nodes) write(place.propertiesFile, properties(place, nodes, options, quorum, storeUrl, publicHosts[0]))
    return {
      directory,
      isTemporary: options.memory,
      isSecure,
      storeUrl,
      nodes,
      publicHosts,
      bootstrap: nodes.map(({ port }) => addressOf({ host: publicHosts[0] ?? '127.0.0.1', port })).join(','),
      quorum,
      release,
    }
  } catch (error) {
    release()
    throw error
  }

  function release(): void {
    lock.release()
    if (options.memory) removeTree(directory)
  }
}

/** Completes the layout of `--secure`: writes the client files, and adds the security settings to each server.properties. */
export async function secureLayout(layout: Layout, set: readonly string[]): Promise<SecureFiles> {
  const listeners = valueOf(set, 'advertised.listeners') ?? ''
  const hosts = [...listeners.matchAll(/:\/\/\[?([^,\]]+)]?:\d+/g)].flatMap(([, host]) => host ?? [])
  const files = await writeSecureFiles(layout.directory, layout.bootstrap, [...hosts, ...layout.publicHosts])
  const added = Object.entries(securityProperties(files.secrets, valueOf(set, 'super.users') ?? ''))
  const text = added.map(([name, value]) => `${name}=${escapeProperty(value)}\n`).join('')
  for (const place of layout.nodes) appendFileSync(place.propertiesFile, text)
  return files
}

/** Whether the data directory has been started with `--secure`. */
export function wasSecured(layout: Pick<Layout, 'directory'>): boolean {
  return pathExists(join(layout.directory, securityDirectory, 'secrets.json'))
}

/** Returns the store's URL. */
function createStore(directory: string): string {
  const store = openDirectory(join(directory, storeDirectory))
  closeDirectory(store)
  return pathToFileURL(store).href
}

function nodeLayout(directory: string, options: LayoutOptions, at: number): NodeLayout {
  const own = join(directory, `node-${at + 1}`)
  makeDirectories(own)
  closeDirectory(own)
  return {
    id: at + 1,
    port: options.port + at,
    controllerPort: options.port + controllerPortDistance + at,
    httpPort: httpPortOf(options, at),
    isHttpPortRequired: (options.httpPort ?? 0) !== 0,
    directory: own,
    propertiesFile: join(own, 'server.properties'),
    logFile: join(own, 'server.log'),
  }
}

function httpPortOf({ httpPort, port, nodes }: LayoutOptions, at: number): number {
  if (httpPort === 0) return 0
  const first = httpPort ?? httpPortDefault
  if ([port, port + controllerPortDistance].every((it) => Math.abs(it - first) >= nodes)) return first + at
  if (httpPort === undefined) return 0
  throw new LayoutProblem(`--http-port ${httpPort} overlaps the broker or controller ports. Choose another one.`, exitCodes.usage)
}

function openDirectory(data: string): string {
  const directory = resolve(data)
  if (directory.includes(','))
    throw new LayoutProblem(`${directory} contains a comma, which log.dirs treats as a separator. Choose another directory with --data.`)
  try {
    makeDirectories(directory)
  } catch (error) {
    throw new LayoutProblem(`Cannot create or use the directory ${directory} (${systemCodeOf(error)}). Choose another one with --data.`)
  }
  if (pathExists(join(directory, 'meta.properties')))
    throw new LayoutProblem(
      `${directory} is the log directory of one node, not a data directory of 'odradek dev'. Choose another directory with --data.`,
    )
  return directory
}

/** Call it before writing anything: a second cluster must not even overwrite the server.properties files of a running one. */
function lockDirectory(directory: string): { release(): void } {
  try {
    return lockFile(join(directory, lockName))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new LayoutProblem(
      error.code === 'EAGAIN'
        ? `Another 'odradek dev' is running on ${directory}. Stop it (q in its terminal), or choose another directory with --data.`
        : `Cannot write to ${directory} (${error.code}). Fix its permissions, or choose another directory with --data.`,
    )
  }
}

/** The state of the nodes' log directories, according to their meta.properties. */
export interface Format {
  /** Null when no node has one yet. */
  readonly clusterId: string | null
  /** Whether every node's log directory is formatted. */
  readonly formatted: boolean
}

/** @throws LayoutProblem if the log directories belong to different clusters */
export function formatOf(layout: Layout): Format {
  let known: { readonly id: string; readonly where: string } | null = null
  let formatted = true
  for (const place of layout.nodes) {
    const where = join(place.directory, 'log')
    const id = clusterIdIn(where)
    formatted &&= id !== null
    if (id !== null && known !== null && known.id !== id) {
      throw new LayoutProblem(
        `${where} belongs to cluster ${id}, but ${known.where} belongs to cluster ${known.id}. Remove the directory that does not belong here, start over with --fresh, or choose another directory with --data.`,
      )
    }
    if (id !== null) known = { id, where }
  }
  return { clusterId: known?.id ?? null, formatted }
}

function clusterIdIn(directory: string): string | null {
  const file = join(directory, 'meta.properties')
  if (!pathExists(file)) return null
  return /^cluster\.id=(.+)$/m.exec(readFileSync(file, 'utf8'))?.[1]?.trim() ?? null
}

/** The cluster file is written under the lock, so a cluster that is starting never counts. Nodes outlive a killed launcher while they stop. */
function isAbandoned(directory: string): boolean {
  if (readClusterFile(directory)?.isTemporary !== true || !isStaleLock(join(directory, lockName))) return false
  const nodeLocks = readdirSync(directory).map((name) => join(directory, name, 'log', '.lock'))
  return nodeLocks.every((path) => !pathExists(path) || isStaleLock(path))
}

const clusterFileName = 'cluster.json'
const lockName = 'cluster.lock'
const gitignoreName = '.gitignore'

/** Keeps logs and secrets out of the user's repository. The directory may hold the user's files too, so the pattern is not `*`. */
function maybeWriteGitignore(directory: string): void {
  const file = join(directory, gitignoreName)
  if (pathExists(file)) return
  const names = [gitignoreName, clusterFileName, lockName, 'node-[0-9]*', ensembleDirectory, securityDirectory, storeDirectory]
  writeFileSync(file, `# Created by 'odradek dev'.\n${names.map((name) => `/${name}\n`).join('')}`)
}

interface ClusterFile {
  readonly nodes: number
  readonly port: number
  /** The result of `describeQuorum`; absent for a KRaft quorum. The key is part of the file format. */
  readonly agreement?: string
  /** `--tiered` has created a store. Later starts keep it, because a cluster with tiered topics refuses brokers without a store. */
  readonly hasStore?: boolean
  /** The last start had `--memory`. */
  readonly isTemporary?: boolean
}

/** Removes only the files of an earlier run. A directory that `dev` did not create is never emptied. */
function removeEarlierData(directory: string): void {
  const content = readClusterFile(directory)
  if (content === null && readdirSync(directory).every((name) => name === lockName || name === gitignoreName)) return
  if (content === null) {
    throw new LayoutProblem(
      `${directory} was not created by 'odradek dev' (it has no ${clusterFileName}), so --fresh will not empty it. Choose another directory with --data.`,
    )
  }
  for (let id = 1; id <= content.nodes; id += 1) removeTree(join(directory, `node-${id}`))
  removeTree(join(directory, ensembleDirectory))
  if (content.hasStore === true) removeTree(join(directory, storeDirectory))
  if (wasSecured({ directory })) removeTree(join(directory, securityDirectory))
  removeFile(join(directory, clusterFileName))
}

function readClusterFile(directory: string): ClusterFile | null {
  const file = join(directory, clusterFileName)
  const text = unlessMissing(() => readFileSync(file, 'utf8'))
  if (text === null) return null
  try {
    const content = JSON.parse(text) as Partial<ClusterFile> | null
    if (Number.isInteger(content?.nodes)) return content as ClusterFile
  } catch {
    // Reported below.
  }
  throw new LayoutProblem(`${file} is invalid. Replace its content with {"nodes":N} for N nodes, or choose another directory with --data.`)
}

/** Checks and records the node count and the quorum type. The stored metadata fixes both: three voters cannot restart as five. */
function checkAndWriteClusterFile(directory: string, options: LayoutOptions, quorum: string): ClusterFile {
  const before = readClusterFile(directory)
  if (before !== null && before.nodes !== options.nodes) {
    throw new LayoutProblem(
      `${directory} holds a cluster of ${counted(before.nodes, 'node')}. Start it with --nodes ${before.nodes}, start over with --fresh, or choose another directory with --data.`,
    )
  }
  const previousQuorum = before?.agreement ?? kraftName
  if (before !== null && previousQuorum !== quorum) {
    throw new LayoutProblem(
      `${directory} holds a cluster that uses ${previousQuorum}, not ${quorum}. Start it with its original options, start over with --fresh, or choose another directory with --data.`,
    )
  }
  const hasStore = before?.hasStore === true || (options.tiered === true && valueOf(options.set, storeUrlKey) === undefined)
  const content: ClusterFile = {
    nodes: options.nodes,
    port: options.port,
    ...(quorum === kraftName ? {} : { agreement: quorum }),
    ...(hasStore && { hasStore }),
    ...(options.memory && { isTemporary: true }),
  }
  writeFileSync(join(directory, clusterFileName), `${JSON.stringify(content)}\n`)
  return content
}

/** Properties that `dev` sets for each node, because they define its directory, ports and peers. */
const managedProperties = [
  'process.roles',
  'node.id',
  'controller.quorum.voters',
  'listeners',
  'controller.listener.names',
  'listener.security.protocol.map',
  'log.dirs',
  'log.dir',
  'metadata.log.dir',
  'zookeeper.connect',
  'odradek.http.listener',
  registryListenerKey,
]

function rejectManagedProperties(set: readonly string[], isSecure: boolean): void {
  for (const name of set.map(nameOf)) {
    if (isSecure && isGeneratedProperty(name))
      throw new LayoutProblem(
        `--set ${name}=…: --secure sets this property. For another setup, run the nodes with 'odradek server'.`,
        exitCodes.usage,
      )
    if (managedProperties.includes(name))
      throw new LayoutProblem(
        `--set ${name}=…: 'odradek dev' manages this property. Use --port, --host, --http-port, --schema-registry-port, --nodes, --data and --zookeeper, or run the nodes separately with 'odradek server'.`,
        exitCodes.usage,
      )
  }
}

function nameOf(property: string): string {
  return property.slice(0, property.indexOf('='))
}

export function valueOf(set: readonly string[], name: string): string | undefined {
  return set.findLast((it) => nameOf(it) === name)?.slice(name.length + 1)
}

/** A registry that the user names may be waiting for port 8081 and for the `_schemas` topic, so `dev` then serves none by default. */
function hasSchemaRegistry({ schemaRegistry, schemaRegistryPort, set }: LayoutOptions): boolean {
  return schemaRegistry === true && (schemaRegistryPort !== undefined || valueOf(set, `${schemaRegistryPrefix}url`) === undefined)
}

/** The short intervals show uploads within seconds, although a development cluster rarely fills a segment. */
function tieringProperties(storeUrl: string): string[] {
  return [
    'remote.log.storage.system.enable=true',
    `${storeUrlKey}=${storeUrl}`,
    'remote.log.manager.task.interval.ms=1000',
    'odradek.remote.upload.max.delay.ms=10000',
  ]
}

function properties(
  place: NodeLayout,
  all: readonly NodeLayout[],
  options: LayoutOptions,
  quorum: MetadataQuorum,
  storeUrl: string | null,
  host: string | undefined,
): string {
  const isSecure = options.secure === true
  const protocol = isSecure ? securedProtocol : 'PLAINTEXT'
  const given = Object.fromEntries(options.set.map(nameOf).map((name) => [name, valueOf(options.set, name)]))
  const lines = [
    "# Overwritten by 'odradek dev' at each start. Add properties with --set name=value.",
    `node.id=${place.id}`,
    ...quorumProperties(quorum, all),
    `listeners=${protocol}://${host === undefined ? '127.0.0.1' : ''}:${place.port},CONTROLLER://127.0.0.1:${place.controllerPort}`,
    ...(host === undefined ? [] : [`advertised.listeners=${protocol}://${addressOf({ host, port: place.port })}`]),
    'controller.listener.names=CONTROLLER',
    ...(isSecure ? [] : ['listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT']),
    `log.dirs=${escapeProperty(join(place.directory, 'log'))}`,
    ...Object.entries(developmentPreset(options.nodes, given)).map(([name, value]) => `${name}=${value}`),
    ...(hasSchemaRegistry(options) ? [`${registryListenerKey}=127.0.0.1:0`] : []),
    ...(storeUrl === null ? [] : tieringProperties(storeUrl)),
  ]
  // `secureLayout` adds the given super users to its own.
  const set = options.set.filter((it) => !isSecure || nameOf(it) !== 'super.users')
  return `${[...lines.filter((line) => !(nameOf(line) in given)), ...set].join('\n')}\n`
}
