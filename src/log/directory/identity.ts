import { CheckpointError, type DirectoryIdentity, formatMetaProperties, parseMetaProperties } from '../checkpoints.ts'
import type { LogPorts } from '../options.ts'

export const identityFileName = 'meta.properties'

/** Reads meta.properties. Returns null if the file is missing. Throws CheckpointError, DiskError. */
export function readIdentity({ disk }: LogPorts, directory: string): DirectoryIdentity | null {
  const path = `${directory}/${identityFileName}`
  return disk.exists(path) ? parseMetaProperties(disk.readSmall(path).toString()) : null
}

/**
 * Writes meta.properties if it is missing, and returns its content. Throws CheckpointError if the directory belongs to another cluster or
 * node.
 */
export function settleIdentity(
  { disk }: LogPorts,
  directory: string,
  known: DirectoryIdentity | null,
  identity: DirectoryIdentity,
): DirectoryIdentity {
  if (known !== null && (known.clusterId !== identity.clusterId || known.nodeId !== identity.nodeId)) {
    const owner = `node ${known.nodeId} of cluster ${known.clusterId}`
    throw new CheckpointError(`${directory} belongs to ${owner}, not to node ${identity.nodeId} of cluster ${identity.clusterId}`)
  }
  if (known !== null) return known
  disk.replaceSmallSync(`${directory}/${identityFileName}`, formatMetaProperties(identity))
  return identity
}
