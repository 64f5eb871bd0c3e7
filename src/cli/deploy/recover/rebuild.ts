// Derives the description of a cluster from its hosts, and writes the cluster directory.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { SystemEntropy } from '../../../node/system/entropy.ts'
import { pathExists, removeFile, removeTree } from '../../../node/system/files.ts'
import type { Host, HostFiles, Release } from '../hosts/host.ts'
import { writeFolder } from '../cluster-directory.ts'
import {
  type ClusterDescription,
  directoryPattern,
  folderNameOf,
  jsonText,
  readManifest,
  settingNamePattern,
  withOwnSettings,
} from '../description.ts'
import { installScriptName } from '../files.ts'
import {
  configName,
  controllerListKey,
  generatedName,
  generatedProperties,
  initialName,
  manifestName,
  serverProperties,
  tlsFileNames,
} from '../host-folder.ts'
import { installScript } from '../install-script.ts'
import { diffSettings, settingsOf, valuesAfter } from '../merge-settings.ts'
import { nextRevision } from '../revisions.ts'
import { type InstalledNode, listenerOf } from './installed-node.ts'
import type { Survey } from './survey.ts'

/** A setting or name that all hosts share becomes the cluster's, so that later nodes get it too. */
export function describeHosts(
  { clusterId, nodes, members }: Survey,
  known: ClusterDescription | null,
  publicCa: ClusterDescription['publicCa'],
): ClusterDescription {
  const all = nodes.map((it) => settingsOf(it.config))
  const valueOf = (key: string) => all.flatMap((it) => it.get(key) ?? [])[0]?.trim()
  const portOf = (key: string) => Number(valueOf(key)?.split(':').at(-1)) || null
  const listenerPort = (name: string) => nodes.flatMap((it) => listenerOf(it.config, name, 'listeners') ?? [])[0]?.port
  const shared = nodes[0]?.node.names?.filter((name) => nodes.every((it) => it.node.names?.includes(name))) ?? []
  const names = nodes.length > 1 ? shared : shared.filter((it) => known?.names?.includes(it))
  const present = nodes.map(({ node: { names: own = [], ...node } }) =>
    own.length > names.length ? { ...node, names: own.filter((it) => !names.includes(it)) } : node,
  )
  const expected =
    members?.map(({ directoryId, ...member }) => {
      const same = known?.nodes.find(
        (it) => it.id === member.id && it.host === member.host && (directoryId ?? it.directoryId) === it.directoryId,
      )
      return same ?? { ...member, directoryId: directoryId ?? new SystemEntropy().uuid(), isInitialVoter: false }
    }) ??
    known?.nodes ??
    []
  const current = [...present, ...expected.filter(({ id, host }) => !present.some((it) => it.id === id || it.host === host))]
  const former = [...(known?.removedNodes ?? []), ...(known?.nodes ?? []).filter((it) => it.isJoining !== true)]
  const removedNodes = former.filter(({ id }) => !current.some((it) => it.id === id))
  const logDirs = valueOf('log.dirs') ?? ''
  const sharedLogDirs = all.every((it) => it.get('log.dirs')?.trim() === logDirs) ? logDirs : ''
  const description: ClusterDescription = {
    ...known,
    version: 3,
    clusterId,
    isSecure: nodes.some((it) => it.state.files['node.pem'] !== undefined),
    ports: {
      client: listenerPort('CLIENT') ?? 9092,
      controller: listenerPort('CONTROLLER') ?? 9093,
      internal: listenerPort('INTERNAL') ?? 9094,
      http: portOf('odradek.http.listener') ?? 9644,
      schemaRegistry: portOf('odradek.schema.registry.listener'),
    },
    dataDirectory: [sharedLogDirs, logDirs.split(',')[0] ?? ''].find((it) => directoryPattern.test(it)) ?? '/var/lib/odradek',
    settings: {},
    publicCa,
    initialControllers: nodes.flatMap((it) => it.manifest.initialControllers ?? [])[0] ?? known?.initialControllers ?? '',
    // Only the first format of a cluster needs them.
    credentials: known?.credentials ?? [],
    nodes: current.sort((a, b) => a.id - b.id),
    names,
    removedNodes,
  }
  const generated = new Set(current.flatMap((it) => Object.keys(generatedProperties(description, it))))
  const settings = [...(all[0] ?? [])].filter(
    ([name, value]) => settingNamePattern.test(name) && !generated.has(name) && all.every((it) => it.get(name) === value),
  )
  const common = { ...description, release: commonRelease(nodes)?.release ?? null, settings: Object.fromEntries(settings) }
  const described = current.map((node) => {
    const config = nodes.find((it) => it.node.id === node.id)?.config
    if (config === undefined) return node
    const edits = diffSettings(serverProperties(common, node), config).filter((it) => it.name !== controllerListKey)
    return withOwnSettings(node, Object.fromEntries(valuesAfter(edits)))
  })
  return { ...common, nodes: described }
}

/** The release that most hosts have, and one of these hosts. Undefined if npm installed the program. */
export function commonRelease(nodes: readonly InstalledNode[]): { host: Host; release: Release } | undefined {
  const held = nodes.flatMap(({ host, state }) => {
    const { release } = state.unconfirmed ?? state
    return release === null ? [] : [{ host, release: { name: release.name, digest: release.digest } }]
  })
  const countOf = (digest: string): number => held.filter((it) => it.release.digest === digest).length
  return held.toSorted((a, b) => countOf(b.release.digest) - countOf(a.release.digest))[0]
}

/** Writes a folder with the host's own settings and TLS files, and with `changes`. Returns the files that the host needs for them. */
export function writeInstalledFolder(
  directory: string,
  description: ClusterDescription,
  { node, config, manifest, state }: InstalledNode,
  changes: HostFiles = {},
): HostFiles {
  const changed = { ...changes, [manifestName]: jsonText({ ...manifest, ...nextRevision(directory, [manifest]) }) }
  const folder = writeFolder(directory, node, {
    ...Object.fromEntries(Object.entries(state.files).filter(([name]) => tlsFileNames.some((it) => it === name))),
    [configName]: config,
    [generatedName]: serverProperties(description, description.nodes.find((it) => it.id === node.id) ?? node),
    [installScriptName]: installScript,
    ...changed,
  })
  removeFile(join(folder, initialName))
  return changed
}

/** The folder of a former member could start its node again. */
export function removeFormerFolders(directory: string, { clusterId, nodes }: ClusterDescription): void {
  for (const name of readdirSync(directory)) {
    const path = join(directory, name, manifestName)
    if (nodes.some((it) => folderNameOf(it.host) === name) || !pathExists(path)) continue
    if (readManifest(path).clusterId === clusterId) removeTree(join(directory, name))
  }
}
