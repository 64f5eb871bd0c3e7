// Computes the intended content of the hosts' folders in memory, and writes it. A folder keeps its certificates and its users' edits.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { printable } from '../../config/look-alikes.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { type PlacedProblem, readServerConfig } from '../../node/server-properties.ts'
import { withoutUnit } from '../../config/value-units.ts'
import { hasHostFolder, readDescriptionIn, readFolderConfig, writeCluster, writeFolder } from './cluster-directory.ts'
import { type ClusterDescription, folderNameOf, type NodeDescription, settingNamePattern } from './description.ts'
import { type Folder, installScriptName } from './files.ts'
import {
  type Cluster,
  configName,
  controllerListKey,
  generatedName,
  generatedProperties,
  hostFolder,
  initialName,
  manifestName,
  serverProperties,
  tlsFileNames,
} from './host-folder.ts'
import { installScript } from './install-script.ts'
import { mergeSettings, type SettingChange, settingsOf, type SettingValues, valuesAfter, withSettings } from './merge-settings.ts'

export interface SettingFlags {
  /** `name=value`. */
  readonly set?: readonly string[]
  readonly unset?: readonly string[]
}

export interface IntendedFolder {
  readonly node: NodeDescription
  /** The intended server.properties. */
  readonly config: string
  /** The folder's server.properties before the first `writeIntent`. It is the base of a merge on a host that has recorded none. */
  readonly initialConfig: string
  /** The TLS files, node.json and the install script. */
  readonly files: Folder
}

export interface Intent {
  readonly cluster: Cluster
  readonly folders: readonly IntendedFolder[]
  readonly warnings: readonly string[]
}

/** Writes nothing. `cluster` is the one in `directory`. Only a missing folder gets a new certificate. @throws StartProblem */
export function intendedFolders(directory: string, cluster: Cluster, flags: SettingFlags = {}): Intent {
  const values = requestedValues(flags)
  const changed = { ...cluster, description: withClusterSettings(cluster.description, values) }
  const warnings = new Set<string>()
  const unknown = new Set(flags.unset?.map((it) => it.trim()).filter((it) => !Object.hasOwn(cluster.description.settings, it)))
  const folders = cluster.description.nodes.map((node) => {
    const path = join(directory, folderNameOf(node.host), configName)
    const generated = serverProperties(cluster.description, node)
    const stored = readFolderConfig(directory, node) ?? { text: generated, base: generated, initial: null }
    const { text, conflicts, edits } = mergeSettings(stored.base ?? generated, stored.text, generated)
    const open = conflicts.filter((it) => it !== controllerListKey && !values.has(it))
    if (open.length > 0)
      throw usageProblem(`Both cluster.json and ${path} have changed ${open.join(', ')}. Make the two files agree, or decide with --set.`)
    for (const { name, after } of edits) {
      unknown.delete(name)
      if (values.has(name) && values.get(name) !== after) warnings.add(`This replaces the edit of ${name} in ${path}.`)
      else if (!values.has(name) && Object.hasOwn(cluster.description.settings, name))
        warnings.add(`${path} overrides ${name} of cluster.json. To give all nodes one value, pass --set ${name}=VALUE.`)
    }
    const config = withSettings(text, new Map([...values, [controllerListKey, settingsOf(generated).get(controllerListKey) ?? null]]))
    for (const warning of checkSettings(path, config, values)) warnings.add(warning)
    return { node, config, initialConfig: stored.initial ?? stored.text, files: filesOf(directory, changed, node) }
  })
  for (const name of unknown) warnings.add(`${name} is not set in ${directory}.`)
  return { cluster: changed, folders, warnings: [...warnings] }
}

/** Copies the edits that were made on a host into its intended folder. */
export function adoptEdits(intent: Intent, host: string, edits: readonly Pick<SettingChange, 'name' | 'after'>[]): Intent {
  const adopt = (it: IntendedFolder): IntendedFolder => ({ ...it, config: withSettings(it.config, valuesAfter(edits)) })
  return { ...intent, folders: intent.folders.map((it) => (it.node.host === host ? adopt(it) : it)) }
}

/**
 * Also copies the release archive from `admin` into the folders. The caller holds the directory's lock.
 * Each folder has its base before the description changes, so `intendedFolders` continues an interrupted write.
 */
export function writeIntent(directory: string, { cluster, folders }: Intent): void {
  const before = readDescriptionIn(directory)
  for (const { node, initialConfig } of folders) {
    if (readFolderConfig(directory, node)?.base !== null) continue
    const generated = serverProperties(before, before.nodes.find((it) => it.id === node.id) ?? node)
    writeFolder(directory, node, { [initialName]: initialConfig, [generatedName]: generated })
  }
  writeCluster(directory, cluster)
  for (const { node, config, files } of folders)
    writeFolder(directory, node, { [configName]: config, [generatedName]: serverProperties(cluster.description, node), ...files })
}

/** @throws StartProblem */
export function requestedValues({ set = [], unset = [] }: SettingFlags): SettingValues {
  const values = new Map<string, string | null>()
  for (const text of set) {
    const at = text.indexOf('=')
    const name = text.slice(0, at).trim()
    // The text may be a secret, so it is not repeated.
    if (at < 0 || !settingNamePattern.test(name)) throw usageProblem('--set needs NAME=VALUE, such as log.retention.hours=72.')
    values.set(name, withoutUnit(name, text.slice(at + 1).trim()))
  }
  for (const name of new Set(unset.map((it) => it.trim()))) {
    if (!settingNamePattern.test(name)) throw usageProblem('--unset needs the name of a setting, such as log.retention.hours.')
    if (values.has(name)) throw usageProblem(`Both --set and --unset name ${name}. Pass only one of them.`)
    values.set(name, null)
  }
  return values
}

function withClusterSettings(description: ClusterDescription, values: SettingValues): ClusterDescription {
  const clash = description.nodes.flatMap((it) => Object.keys(generatedProperties(description, it))).find((it) => values.has(it))
  if (clash !== undefined)
    throw usageProblem(`--set and --unset cannot change ${clash}, which init generates. Edit ${configName} in the hosts' folders.`)
  const entries = [...new Map([...Object.entries(description.settings), ...values])]
  return { ...description, settings: Object.fromEntries(entries.flatMap(([name, value]) => (value === null ? [] : [[name, value]]))) }
}

/** Returns the warnings about `changed`. Only the host can resolve a reference to a config provider. @throws StartProblem */
export function checkSettings(path: string, config: string, changed: SettingValues): string[] {
  const settings = settingsOf(config)
  const overrides = [...settings].map(([name, value]) => `${name}=${value}`)
  const { problems, warnings } = readServerConfig(null, overrides, [], null, path)
  const errors = problems.filter((it) => settings.get(it.name)?.includes('${') !== true)
  if (errors.length === 0) return warnings.filter((it) => changed.has(it.name)).map(problemText)
  throw usageProblem([`Invalid configuration for ${path}:`, ...errors.map((it) => `  ${problemText(it)}`)])
}

function problemText({ name, message }: PlacedProblem): string {
  return printable(`${name} ${message}`)
}

function filesOf(directory: string, cluster: Cluster, node: NodeDescription): Folder {
  if (!hasHostFolder(directory, node)) {
    // Only a join knows the settings that the node takes over.
    if (node.isJoining === true) throw usageProblem(`${node.host} has no folder yet. Run "odradek node join ${node.host} --no-wait" again.`)
    const { [configName]: _config, ...files } = hostFolder(cluster, node)
    return files
  }
  const pathOf = (name: string): string => join(directory, folderNameOf(node.host), name)
  const names = [...tlsFileNames, manifestName].filter((it) => existsSync(pathOf(it)))
  return { [installScriptName]: installScript, ...Object.fromEntries(names.map((it) => [it, readFileSync(pathOf(it), 'utf8')])) }
}
