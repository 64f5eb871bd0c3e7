// Plans, writes and removes the folder of a joining node.
import { join } from 'node:path'
import type { NodeId } from '../../base/units.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { removeTree } from '../../node/system/files.ts'
import { hasHostFolder, readCluster, readFolderConfig, writeFolder, writeHostFolder } from './cluster-directory.ts'
import { type ClusterDescription, folderNameOf, type NodeDescription, withOwnSettings } from './description.ts'
import { textIn } from './files.ts'
import { type Cluster, controllerListKey, serverProperties } from './host-folder.ts'
import { settingProblems } from './intent.ts'
import { carriedSettings, type NodeSettings, type RunningSettings, withAppliedValues } from './join-settings.ts'
import { diffSettings, mergeSettings, settingsOf, type SettingValues, valuesAfter, withSettings } from './merge-settings.ts'

/** The configuration of the replaced node, which `--cancel` restores. */
const replacedName = '.replaced.properties'
/** The same without its edits. The cluster's settings can change during the join. Release 0.6.0 did not write it. */
const replacedBaseName = '.replaced.generated.properties'

/** Returns the edits of the new node's configuration. `description` includes `node`. Writes nothing. @throws StartProblem */
export function planJoinFolder(
  directory: string,
  description: ClusterDescription,
  node: NodeDescription,
  running: ReadonlyMap<NodeId, RunningSettings>,
  chosen: SettingValues,
  dynamic: ConfigLayer = new Map(),
): { readonly edits: SettingValues; readonly warnings: readonly string[] } {
  const generated = serverProperties(description, node)
  const isPeer = ({ id, roles, isJoining }: NodeDescription): boolean =>
    running.has(id) || (isJoining !== true && (running.size === 0 || (!roles.includes('broker') && node.roles.includes('controller'))))
  const members = [
    ...description.nodes.filter((it) => it.id !== node.id && isPeer(it)),
    ...(node.replaced === undefined ? [] : [node.replaced]),
  ]
  const nodes = members.map((it): NodeSettings => {
    const [folder, settings] = [settingsOf(currentConfig(directory, description, it)), running.get(it.id)]
    const base = settingsOf(serverProperties(description, withOwnSettings(it)))
    return { id: it.id, generated: base, folder, running: settings === undefined ? null : withAppliedValues(settings, folder, dynamic) }
  })
  const standard = settingsOf(generated)
  for (const [id, settings] of running)
    if (!members.some((it) => it.id === id)) nodes.push({ id, generated: standard, folder: standard, running: settings })
  const { edits, problems } = carriedSettings(node, standard, nodes, chosen)
  if (problems.length > 0)
    throw usageProblem([
      `Cannot decide the settings of node ${node.id}. Nothing was changed.`,
      ...problems.map((it) => `  ${it}`),
      'Choose each value for the new node with --set NAME=VALUE or --unset NAME.',
      `Or make the hosts and ${directory} agree first: "odradek deploy --keep-edits" copies the hosts' edits, including secrets,`,
      'and "odradek deploy --set NAME=VALUE" gives all nodes one value.',
    ])
  const config = withSettings(generated, edits)
  const { refusals, warnings } = settingProblems(config, [...chosen.keys()], () => null)
  if (refusals.length > 0) throw usageProblem([`Invalid configuration for ${node.host}:`, ...refusals.map((it) => `  ${it}`)])
  return { edits: valuesAfter(diffSettings(generated, config)), warnings }
}

export function writeJoinFolder(directory: string, cluster: Cluster, node: NodeDescription, edits: SettingValues): void {
  if (node.replaced !== undefined)
    writeFolder(directory, node, {
      [replacedName]: currentConfig(directory, cluster.description, node.replaced),
      [replacedBaseName]: serverProperties(cluster.description, node.replaced),
    })
  writeHostFolder(directory, cluster, node, edits)
}

/** Undoes `writeJoinFolder`. `description` has the replaced node again. */
export function cancelJoinFolder(directory: string, description: ClusterDescription, node: NodeDescription): void {
  if (node.replaced !== undefined && (description.version < 3 || hasHostFolder(directory, node))) {
    const folder = join(directory, folderNameOf(node.host))
    const base = textIn(folder, replacedBaseName) ?? serverProperties(description, node.replaced)
    const edits = diffSettings(base, textIn(folder, replacedName) ?? base)
    writeHostFolder(
      directory,
      { ...readCluster(directory), description },
      node.replaced,
      valuesAfter(edits.filter((it) => it.name !== controllerListKey)),
    )
  }
  removeFolder(directory, node)
}

/** An installation of this folder would start a second node with the same id. */
export function removeFolder(directory: string, node: NodeDescription): void {
  if (hasHostFolder(directory, node)) removeTree(join(directory, folderNameOf(node.host)))
}

export function currentConfig(directory: string, description: ClusterDescription, node: NodeDescription): string {
  const generated = serverProperties(description, node)
  const stored = readFolderConfig(directory, node)
  return stored === null ? generated : mergeSettings(stored.base ?? generated, stored.text, generated).text
}
