// Explains why the container's user cannot write to a directory. Each image has its own user, so a volume often belongs to another one.
import { accessSync, constants, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parsePartitionName } from '../../log/directory-names.ts'
import { isReachable } from '../system/files.ts'

/** Null if this user can write to the directory, or can create it. */
export function writeDenial(directory: string): string | null {
  let existing = directory
  while (!isReachable(existing) && existing !== dirname(existing)) existing = dirname(existing)
  try {
    accessSync(existing, constants.R_OK | constants.W_OK | constants.X_OK)
    return null
  } catch (error) {
    const isReadOnly = error instanceof Error && 'code' in error && error.code === 'EROFS'
    if (isReadOnly) return `${existing} is on a read-only file system. Mount a writable volume at ${directory}.`
    return ownerAdvice(existing, statSync(existing), { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 })
  }
}

/** The logs come first: Bitnami's data directory belongs to root, and the logs in it to the user that the node must run as. */
export function contentWriteDenial(directory: string): string | null {
  for (const name of logsIn(directory)) {
    const denial = writeDenial(join(directory, name))
    if (denial !== null) return denial
  }
  return writeDenial(directory)
}

/** Empty if the directory cannot be listed, which `writeDenial` explains. */
function logsIn(directory: string): readonly string[] {
  try {
    const entries = readdirSync(directory, { withFileTypes: true })
    return entries.filter((it) => it.isDirectory() && parsePartitionName(it.name) !== null).map((it) => it.name)
  } catch {
    return []
  }
}

export interface Ids {
  readonly uid: number
  readonly gid: number
}

/** Root, and the id that a user namespace shows for an unmapped owner. */
const idsNotToRunAs: readonly number[] = [0, 65534]

/** Docker and Kubernetes create a new directory or volume for root. That is no reason to run the node as root. */
export function ownerAdvice(path: string, owner: Ids, user: Ids): string {
  const ownerIds = `${owner.uid}:${owner.gid}`
  const userIds = `${user.uid}:${user.gid}`
  const denial = `${path} belongs to user ${ownerIds}, and the node's user ${userIds} cannot write to it.`
  if (owner.uid === user.uid) return `${denial} Run chmod -R u+rwX on the volume.`
  const chown = `chown -R ${userIds} on the volume`
  if (idsNotToRunAs.includes(owner.uid)) return `${denial} Run ${chown}, or set fsGroup in Kubernetes, or mount it with :U in Podman.`
  return `${denial} Run the container as the owner (user: "${ownerIds}" in Compose, runAsUser in Kubernetes), or run ${chown}.`
}
