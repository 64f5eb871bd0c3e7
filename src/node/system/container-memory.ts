import { totalmem } from 'node:os'

/** `odradek dev` sets this variable to the number of its nodes, which share one container. */
export const devNodesVariable = 'ODRADEK_DEV_NODES'

/**
 * This node's part of the cgroup's memory limit, or null. Without a limit, Node reports undefined, 0 or a huge number, depending on its
 * version and on that of the cgroup.
 */
export function containerMemoryBytes(reported = process.constrainedMemory(), env = process.env): number | null {
  return reported > 0 && reported < totalmem() ? Math.floor(reported / (Number(env[devNodesVariable]) || 1)) : null
}
