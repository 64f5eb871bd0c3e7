// Takes a node out of the directory of `odradek deploy init`, and puts it back. Both can be interrupted and repeated.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeId, Uuid } from '../../base/units.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { pathExists, removeTree } from '../../node/system/files.ts'
import { readCluster, readDescriptionIn, writeCluster, writeHostFolder } from './cluster-directory.ts'
import { adminFolderName, folderNameOf } from './description.ts'
import { type Folder, updateFolder } from './files.ts'

/** Deletes the node's folder, but keeps its settings for `restoreNode`. Needs no CA key. @throws StartProblem */
export function retireNode(directory: string, id: NodeId): void {
  const description = readDescriptionIn(directory)
  const { removedNodes = [] } = description
  const member = description.nodes.find((it) => it.id === id)
  const nodes = description.nodes.filter((it) => it !== member)
  if (member !== undefined) {
    if (!nodes.some((it) => it.roles.includes('broker')))
      throw usageProblem(
        `Node ${id} has left the cluster, but ${directory} lists no other broker. Pass the current directory with --cluster.`,
      )
    const { replaced: _replaced, isJoining: _isJoining, ...node } = member
    updateFolder(keptSettingsOf(directory, id), settingsIn(join(directory, folderNameOf(node.host))))
    const removed = [...removedNodes.filter((it) => it.id !== id), node]
    writeCluster(directory, { description: { ...description, nodes, removedNodes: removed }, tls: null })
  }
  const host = (member ?? removedNodes.find((it) => it.id === id))?.host
  if (host !== undefined && !nodes.some((it) => it.host === host)) removeTree(join(directory, folderNameOf(host)))
}

/** Returns false if the node is not retired. `directoryId` is that of a new disk. @throws StartProblem */
export function restoreNode(directory: string, id: NodeId, directoryId?: Uuid): boolean {
  const { nodes, removedNodes = [] } = readDescriptionIn(directory)
  const removed = removedNodes.find((it) => it.id === id)
  if (removed === undefined) return false
  const successor = nodes.find((it) => it.host === removed.host || it.id === id)
  if (successor !== undefined)
    throw usageProblem(`Node ${id} cannot return to ${directory}, because node ${successor.id} on ${successor.host} has taken its place.`)
  // The cluster lists a broker only after its start, and "deploy" starts an unlisted node only if it is joining.
  const joining = removed.roles.includes('broker') && { isJoining: true }
  // A new disk must never be formatted as one of the first voters.
  const node = { ...removed, ...joining, replaced: undefined, directoryId: directoryId ?? removed.directoryId, isInitialVoter: false }
  const { description, tls } = readCluster(directory)
  const members = { nodes: [...nodes, node].sort((a, b) => a.id - b.id), removedNodes: removedNodes.filter((it) => it !== removed) }
  const cluster = { description: { ...description, ...members }, tls }
  updateFolder(writeHostFolder(directory, cluster, node), settingsIn(keptSettingsOf(directory, id)))
  writeCluster(directory, cluster)
  removeTree(keptSettingsOf(directory, id))
  return true
}

function keptSettingsOf(directory: string, id: NodeId): string {
  return join(directory, adminFolderName, 'removed', String(id))
}

function settingsIn(folder: string): Folder {
  const names = pathExists(folder) ? readdirSync(folder).filter((it) => it.endsWith('.properties')) : []
  return Object.fromEntries(names.map((it) => [it, readFileSync(join(folder, it))]))
}
