// Reads and writes the intended release and settings of a cluster. `admin/cluster.json` suffices, because the hosts keep everything that the
// directory lacks: keys, secrets, the edits of the folders, and the release's files.
import { join } from 'node:path'
import { printable } from '../../base/log-text.ts'
import { mistakeIn } from '../../config/unknown-names.ts'
import { withoutUnit } from '../../config/value-units.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { readProperties } from '../../node/properties-file.ts'
import { type PlacedProblem, readServerConfig } from '../../node/server-properties.ts'
import { pathExists, removeFile } from '../../node/system/files.ts'
import type { HostFiles, Release } from './hosts/host.ts'
import {
  descriptionPathOf,
  hasHostFolder,
  readCluster,
  readDescriptionIn,
  readFolderConfig,
  readSecrets,
  writeDescription,
  writeFolder,
} from './cluster-directory.ts'
import {
  adminFolderName,
  type ClusterDescription,
  folderNameOf,
  type NodeDescription,
  readDescription,
  settingNamePattern,
  withOwnSettings,
} from './description.ts'
import { hasContent, installScriptName, replaceFile, textIn } from './files.ts'
import {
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
import { archiveName, installScript } from './install-script.ts'
import { fieldLines } from './json-file.ts'
import { diffSettings, mergeSettings, settingsOf, type SettingValues, valuesAfter, withSettings } from './merge-settings.ts'
import { allSettings, isPlainSecret, secretIdOf, type Secrets, secretsName } from './secrets.ts'

export interface SettingFlags {
  /** `name=value`. */
  readonly set?: readonly string[]
  readonly unset?: readonly string[]
}

/** Null removes a setting. */
export type Values = Readonly<Record<string, string | null>>

/** Its secrets are resolved. */
export interface Intent {
  readonly release: Release | null
  readonly settings: Readonly<Record<string, string>>
  /** Lists only the hosts that have values of their own. */
  readonly hosts: Readonly<Record<string, Values>>
}

/** The parts of the intent that git does not have. The hosts keep a copy. */
export interface LocalParts {
  readonly secrets: Secrets
  readonly folderEdits: Readonly<Record<string, Values>>
}

export interface StoredIntent {
  readonly description: ClusterDescription
  /** Includes the edits of the folders. */
  readonly intent: Intent
  readonly local: LocalParts
  readonly warnings: readonly string[]
  /** The file and line that set a value. */
  readonly placeOf: (host: string, name: string) => string | null
  /** The base of a merge on a host that has recorded none, because release 0.5.0 installed it. */
  readonly initialConfigOf: (node: NodeDescription) => string
}

const earlierSecretsMax = 50

/**
 * Without `kept`, an unknown secret stays a reference. `flags` are not applied; they only settle a conflict between a folder and cluster.json.
 * @throws StartProblem
 */
export function readIntent(directory: string, kept: LocalParts | null, flags: SettingFlags = {}): StoredIntent {
  const path = descriptionPathOf(directory)
  const description = readDescriptionIn(directory, kept?.secrets)
  const { nodes, settings, release = null } = description
  const exposed = description.version < 3 ? [] : allSettings(readDescription(path)).filter((it) => isPlainSecret(...it))
  const warnings = exposed.map(([name]) => `${path} has the secret ${name}. Before you commit it, run "odradek deploy --save".`)
  if (lacksFolders(directory, description)) {
    const problem = `${directory} lacks the hosts' folders, which may have had settings. Use the complete directory, or run "odradek recover directory --from HOST".`
    // Only a plan shows the settings that the hosts would lose.
    if (kept === null) throw usageProblem(problem)
    warnings.push(problem)
  }
  const decided = requestedValues(flags)
  const folderEdits = byHost(nodes, (it) => editsOf(directory, description, it, { kept, decided, warnings }))
  const intent = { release, settings, hosts: byHost(nodes, (it) => ({ ...it.settings, ...folderEdits[it.host] })) }
  const lines = fieldLines(path, textIn(path) ?? '')
  // A merge of two branches that have each added a host gives both the same id.
  for (const [at, { id, host }] of nodes.entries())
    if (nodes.findIndex((it) => it.id === id) < at)
      throw usageProblem(
        `${path}:${lines.get(`nodes.${at}.id`)}: ${host} repeats the node id ${id}. Remove the entry that is not installed, and add its host with "odradek node join".`,
      )
  const placeOf = (host: string, name: string): string | null => {
    const isEdit = folderEdits[host]?.[name] !== undefined
    const file = isEdit ? join(directory, folderNameOf(host), configName) : path
    const line = isEdit
      ? readProperties(textIn(file) ?? '').findLast((it) => it.name === name)?.line
      : (lines.get(`nodes.${nodes.findIndex((it) => it.host === host)}.settings.${name}`) ?? lines.get(`settings.${name}`))
    return line === undefined ? null : `${file}:${line}`
  }
  for (const { host } of kept === null ? [] : nodes)
    for (const [name, value] of Object.entries({ ...settings, ...intent.hosts[host] }))
      if (secretIdOf(value) !== undefined && !decided.has(name))
        throw usageProblem(
          `${placeOf(host, name) ?? path}: neither ${secretsName} nor a host has the secret ${name}. Apply the directory in which it was set, or pass --set ${name}=VALUE.`,
        )
  const initialConfigOf = (node: NodeDescription): string => {
    const folder = readFolderConfig(directory, node)
    return folder?.initial ?? folder?.text ?? configOf(description, intent, node)
  }
  return { description, intent, local: { secrets: usedSecrets(directory, kept), folderEdits }, warnings, placeOf, initialConfigOf }
}

/** Before version 3, the hosts' folders hold a part of the settings. */
export function lacksFolders(directory: string, { version, nodes }: ClusterDescription): boolean {
  return version < 3 && nodes.every((it) => readFolderConfig(directory, it) === null)
}

function editsOf(
  directory: string,
  description: ClusterDescription,
  node: NodeDescription,
  { kept, decided, warnings }: { kept: LocalParts | null; decided: SettingValues; warnings: string[] },
): Values {
  const path = join(directory, folderNameOf(node.host), configName)
  const generated = serverProperties(description, node)
  const folder = readFolderConfig(directory, node)
  // The conversion to version 3 gives each folder a base, so a file without one was not derived from this description.
  if (folder === null || (folder.base === null && description.version === 3)) {
    if (pathExists(path)) warnings.push(`${path} is ignored. Put its edits into the node's "settings" in cluster.json, and delete it.`)
    const edits = Object.entries(kept?.folderEdits[node.host] ?? {}).filter(
      ([name, value]) => node.settings?.[name] === undefined && value !== (settingsOf(generated).get(name) ?? null),
    )
    for (const [name] of edits.filter(([it]) => !decided.has(it)))
      warnings.push(`${node.host} keeps ${name} from another copy of ${path}. Put it into the node's "settings" in cluster.json.`)
    return Object.fromEntries(edits)
  }
  const merged = mergeSettings(folder.base ?? generated, folder.text, generated)
  const edits = merged.edits.filter((it) => it.name !== controllerListKey)
  for (const { name } of edits.filter((it) => !decided.has(it.name))) {
    if (merged.conflicts.includes(name))
      throw usageProblem(`Both cluster.json and ${path} have changed ${name}. Make the two files agree, or decide with --set.`)
    if (Object.hasOwn({ ...description.settings, ...node.settings }, name))
      warnings.push(`${path} overrides ${name} of cluster.json. To give all nodes one value, pass --set ${name}=VALUE.`)
  }
  return Object.fromEntries(valuesAfter(edits))
}

function byHost(nodes: readonly NodeDescription[], valuesOf: (node: NodeDescription) => Values): Intent['hosts'] {
  return Object.fromEntries(nodes.map((it) => [it.host, valuesOf(it)] as const).filter(([, values]) => Object.keys(values).length > 0))
}

/** Also has the most recent earlier secrets, to which a revert in git refers again. */
function usedSecrets(directory: string, kept: LocalParts | null): Secrets {
  const ids = allSettings(readDescription(descriptionPathOf(directory))).map(([, value]) => secretIdOf(value))
  const earlier = Object.entries(kept?.secrets ?? {}).filter(([id]) => !ids.includes(id))
  const used = Object.entries({ ...readSecrets(directory).settings, ...kept?.secrets }).filter(([id]) => ids.includes(id))
  return Object.fromEntries([...earlier.slice(-earlierSecretsMax), ...used])
}

/** The flags also remove the hosts' own values. @throws StartProblem */
export function withFlags(description: ClusterDescription, intent: Intent, flags: SettingFlags): { intent: Intent; warnings: string[] } {
  const values = requestedValues(flags)
  const settings = new Map(Object.entries(intent.settings))
  const warnings: string[] = []
  for (const [name, value] of values) {
    if (description.nodes.some((it) => Object.hasOwn(generatedProperties(description, it), name)))
      throw usageProblem(
        `--set and --unset cannot change ${name}, which init generates. Put it into the nodes' "settings" in cluster.json.`,
      )
    const own = Object.entries(intent.hosts).filter(([, it]) => Object.hasOwn(it, name) && it[name] !== value)
    warnings.push(...own.map(([host]) => `This replaces the edit of ${name} for ${host}.`))
    if (value !== null) settings.set(name, value)
    else if (!settings.delete(name) && own.length === 0) warnings.push(`${name} is not set in cluster.json.`)
  }
  const remaining = ({ host }: NodeDescription) =>
    Object.fromEntries(Object.entries(intent.hosts[host] ?? {}).filter(([it]) => !values.has(it)))
  return { intent: { ...intent, settings: Object.fromEntries(settings), hosts: byHost(description.nodes, remaining) }, warnings }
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

/** The node's server.properties. */
export function configOf(description: ClusterDescription, { settings, hosts }: Intent, node: NodeDescription): string {
  return serverProperties({ ...description, settings }, withOwnSettings(node, hosts[node.host]))
}

/**
 * Only `changed` names count as typing mistakes, so that an old one blocks no repair. Only the host can resolve a config provider.
 * A partial `config` may lack a required setting.
 */
export function settingProblems(
  config: string,
  changed: readonly string[],
  placeOf: (name: string) => string | null,
  { isPartial = false } = {},
): { refusals: string[]; warnings: string[] } {
  const settings = settingsOf(config)
  const overrides = [...settings].map(([name, value]) => `${name}=${value}`)
  const { problems, warnings } = readServerConfig(null, overrides, [], null)
  const text = ({ name, message }: Pick<PlacedProblem, 'name' | 'message'>): string =>
    printable(`${placeOf(name)?.concat(': ') ?? ''}${name} ${message}`)
  const found = warnings.filter((it) => changed.includes(it.name))
  const mistakes = found.map(({ name }) => ({ name, message: mistakeIn(name) ?? '' })).filter((it) => it.message !== '')
  const certain = problems.filter(({ name }) => settings.has(name) || !isPartial)
  const refusals = [...certain.filter((it) => settings.get(it.name)?.includes('${') !== true), ...mistakes]
  return { refusals: refusals.map(text), warnings: found.filter((it) => mistakeIn(it.name) === undefined).map(text) }
}

/**
 * Converts the directory to version 3. The caller holds its lock. Each folder has its base before the description changes, so `readIntent`
 * continues an interrupted write.
 */
export function writeIntent(directory: string, intent: Intent, known: LocalParts | null, archive: Buffer | null): LocalParts {
  const before = readDescriptionIn(directory, known?.secrets)
  for (const node of before.version < 3 ? before.nodes : []) {
    const folder = readFolderConfig(directory, node)
    if (folder?.base === null)
      writeFolder(directory, node, { [initialName]: folder.initial ?? folder.text, [generatedName]: serverProperties(before, node) })
  }
  const archivePath = join(directory, adminFolderName, archiveName)
  if (archive !== null && !hasContent(archivePath, archive)) replaceFile(archivePath, archive)
  if (intent.release === null && before.release)
    for (const folder of [adminFolderName, ...before.nodes.map((it) => folderNameOf(it.host))])
      removeFile(join(directory, folder, archiveName))
  const nodes = before.nodes.map((it) => withOwnSettings(it, intent.hosts[it.host]))
  const description = { ...before, version: 3, release: intent.release, settings: intent.settings, nodes } as const
  writeDescription(directory, description, known?.secrets)
  for (const node of nodes) {
    const folder = readFolderConfig(directory, node)
    if (folder === null || folder.base === null) continue
    const generated = serverProperties(description, node)
    const config = withSettings(folder.text, valuesAfter(diffSettings(folder.text, generated)))
    writeFolder(directory, node, { [configName]: config, [generatedName]: generated, [installScriptName]: installScript })
  }
  return { secrets: usedSecrets(directory, known), folderEdits: {} }
}

/** The TLS files and node.json of the node's folder, if it has one. */
export function storedFiles(directory: string, node: NodeDescription): HostFiles {
  const folder = join(directory, folderNameOf(node.host))
  const names = hasHostFolder(directory, node) ? [...tlsFileNames, manifestName].filter((it) => pathExists(join(folder, it))) : []
  return Object.fromEntries(names.map((it) => [it, textIn(folder, it) ?? '']))
}

/** The files of an installation, without its configuration. A node without a folder gets a new certificate. @throws StartProblem */
export function installFiles(directory: string, description: ClusterDescription, node: NodeDescription): HostFiles {
  if (node.isInitialVoter && description.isSecure && description.credentials.length === 0 && readFolderConfig(directory, node) === null)
    throw usageProblem(
      `The first installation of ${node.host} needs ${join(directory, adminFolderName, secretsName)}, which "odradek deploy init" wrote.`,
    )
  if (hasHostFolder(directory, node)) return { [installScriptName]: installScript, ...storedFiles(directory, node) }
  // Before version 3, only the folder has the settings that a joining node takes over.
  if (node.isJoining === true && description.version < 3)
    throw usageProblem(`${node.host} has no folder yet. Run "odradek node join ${node.host} --no-wait" again.`)
  const { [configName]: _config, ...files } = hostFolder({ ...readCluster(directory), description }, node)
  return files
}
