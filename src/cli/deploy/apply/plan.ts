// Compares one host with its intended state. Pure. The result follows from the host's state alone, so any run can continue another.
import { clusterWideSettings } from '../../../config/cluster-wide.ts'
import { dataSettingKeys } from '../../../config/data-settings.ts'
import { brokerCountOf, isPerDirectory, serverBrokersKey } from '../../../config/server-brokers.ts'
import { type Manifest, type NodeDescription, parseManifest } from '../description.ts'
import { configName, controllerListKey, manifestName } from '../host-folder.ts'
import { appliedName } from '../installed-settings.ts'
import { diffSettings, mergeSettings, type SettingChange, settingsOf, valuesAfter, withSettings } from '../merge-settings.ts'
import { withoutKey } from '../hosts/without-key.ts'
import type { HostFiles, HostState, Release } from '../hosts/host.ts'

export interface Target {
  readonly node: NodeDescription
  readonly config: string
  /** The base of the merge on a host that has recorded none. */
  readonly initialConfig: string
  readonly tlsFiles: HostFiles
  /** Null keeps the host's release. */
  readonly release: Release | null
  /** The settings that take effect without a restart. */
  readonly liveKeys: readonly string[]
  /** The process that `--restart` has asked to replace. */
  readonly outdatedProcess: string | null
}

/** `await`: the node runs as intended, but no run has seen it in sync. `update`: only files change, or the service is enabled. */
export type Action = 'install' | 'start' | 'restart' | 'await' | 'update' | 'none'

export interface HostPlan extends Pick<Target, 'node' | 'liveKeys'> {
  readonly state: HostState
  readonly action: Action
  /** The release to switch to, if it differs. */
  readonly release: Release | null
  /** From the settings in effect to the intended ones. */
  readonly settings: readonly SettingChange[]
  /** The files that differ. */
  readonly tlsFiles: HostFiles
  readonly configFiles: HostFiles
  /** Undoes the edits that the node may never have run with. Empty if the settings of its process are known. */
  readonly fallback: readonly SettingChange[]
}

export interface Findings {
  readonly refusals: string[]
  readonly warnings: string[]
}

/** With another value, a node would start without its data or its vote. */
const identityKeys = ['node.id', 'broker.id', 'process.roles', 'metadata.log.dir']
/** Nodes that disagree on these cannot reach each other. */
const unrollableKeys = ['controller.listener.names']
/** These decide where the records and the metadata are stored. */
const locationKeys = /^(?:log\.dirs?|zookeeper\.connect|odradek\.remote\.storage\.(?:url|s3\.endpoint))$/
/** These decide who can connect, and with which rights. Many can have a listener's prefix. */
const accessKeys = /^listeners$|\b(?:acl|allow|allowed|auth|authorizer|console|http|principal|sasl|security|sse|super|token|truststore)\b/

export function manifestIn(files: HostFiles, { host }: NodeDescription): Manifest | null {
  const text = files[manifestName]
  return text === undefined ? null : parseManifest(`${manifestName} of ${host}`, text)
}

export function holds({ files }: HostState, node: NodeDescription): boolean {
  return manifestIn(files, node)?.directoryId === node.directoryId
}

export function isNewer(release: Release, other: Release): boolean {
  return release.name.localeCompare(other.name, 'en', { numeric: true }) > 0
}

/** The settings that were changed on the host, and that `target` would overwrite. */
export function hostEdits(target: Pick<Target, 'config' | 'initialConfig'>, { files }: HostState): readonly SettingChange[] {
  return mergeSettings(files[appliedName] ?? target.initialConfig, files[configName] ?? '', target.config).edits.filter(needsRestart)
}

export function needsRestart({ name }: SettingChange): boolean {
  return name !== controllerListKey
}

export function planInstall({ node, config, tlsFiles, release, liveKeys }: Target, state: HostState): HostPlan {
  return { node, state, liveKeys, action: 'install', release, settings: [], fallback: [], tlsFiles, configFiles: { [configName]: config } }
}

/** For an installed host. The plan overwrites `hostEdits`, so the caller settles those first. */
export function planHost(target: Target, state: HostState): HostPlan {
  const { node, config, liveKeys } = target
  const { files, process } = state
  const text = files[configName] ?? ''
  const inFile = diffSettings(text, config)
  const inProcess = diffSettings(process?.settings ?? text, config).filter((it) => !liveKeys.includes(it.name))
  const applied = files[appliedName] ?? target.initialConfig
  const isRecorded = inFile.length + diffSettings(applied, config).length === 0
  const release = target.release?.digest === state.release?.digest ? null : target.release
  const tlsFiles = Object.fromEntries(
    Object.entries(target.tlsFiles).filter(([name, content]) => withoutKey(files[name] ?? '') !== withoutKey(content)),
  )
  const actionOf = (): Action => {
    if (process === null) return 'start'
    const isOutdated = process.settings === null || !process.hasCurrentRelease || process.id === target.outdatedProcess
    if (isOutdated || release !== null || inProcess.length > 0) return 'restart'
    if (state.unconfirmed !== null || node.isJoining === true) return 'await'
    return isRecorded && state.isEnabled && Object.keys(tlsFiles).length === 0 ? 'none' : 'update'
  }
  return {
    node,
    state,
    liveKeys,
    action: actionOf(),
    release,
    settings: [...inProcess, ...inFile.filter(({ name }) => !inProcess.some((it) => it.name === name))],
    tlsFiles,
    configFiles: isRecorded ? {} : { [configName]: withSettings(text, valuesAfter(inFile)), [appliedName]: config },
    fallback: process?.settings === null ? diffSettings(text, applied).filter((it) => canUndo(it, config)) : [],
  }
}

/** A revert restores the values that the process started with, except for those that a run has since changed without a restart. */
export function keysKeptInRevert({ files }: HostState): string[] {
  const edited = diffSettings(files[appliedName] ?? '', files[configName] ?? '').map((it) => it.name)
  return [controllerListKey, ...clusterWideSettings.flatMap((it) => it.keys).filter((it) => !edited.includes(it))]
}

/** The node may have run with an edit for years. One that guards its data or access is undone only if `config` discards it. */
function canUndo(change: SettingChange, config: string): boolean {
  const { name, after } = change
  if (!needsRestart(change) || identityKeys.includes(name) || locationKeys.test(name)) return false
  const isProtective = dataSettingKeys.includes(name) || accessKeys.test(name)
  return !isProtective || (settingsOf(config).get(name) ?? null) === after
}

/** The changes that a restart cannot make. An operator who has moved the data edits the host's file, so only changes to that file count. */
export function settingRefusals({ node, action, state, configFiles }: HostPlan, allAtOnce: boolean): string[] {
  const text = configFiles[configName]
  if (action === 'install' || text === undefined) return []
  return diffSettings(state.files[configName] ?? '', text).flatMap((change) => {
    if (identityKeys.includes(change.name) || (change.name === 'log.dirs' && !appendsDirectories(change)))
      return `${node.host}: this change of ${change.name} would separate node ${node.id} from its data. Replace the node, or move the data and edit the file on the host.`
    if (change.name === serverBrokersKey && dividesDirectories(settingsOf(state.files[configName] ?? ''), settingsOf(text)))
      return `${node.host}: with ${change.name}=${change.after}, each broker keeps only one directory. Move its replicas there with "odradek node move-replicas", and edit the file on the host.`
    if (allAtOnce || !unrollableKeys.includes(change.name)) return []
    return `${node.host}: all nodes must agree on ${change.name}. Pass --all-at-once, which interrupts the service.`
  })
}

function dividesDirectories(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): boolean {
  return isPerDirectory(after) && (brokerCountOf(before) > 1 || before.get('log.dirs')?.includes(',') === true)
}

/** The order matters, because the first directory holds the metadata log. */
function appendsDirectories({ before, after }: SettingChange): boolean {
  const paths = after?.split(',') ?? []
  return before?.split(',').every((it, at) => it.trim() === paths[at]?.trim()) ?? false
}
