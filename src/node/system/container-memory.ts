import { cgroupMemoryLimit, type MemoryLimit } from './cgroup-memory.ts'

/** `odradek dev` sets this variable to the number of its nodes, which share one container. */
export const devNodesVariable = 'ODRADEK_DEV_NODES'

/** This node's part of the cgroup's memory limit, or null. */
export function containerMemory(limit = cgroupMemoryLimit(), env = process.env): MemoryLimit | null {
  return limit && { ...limit, bytes: Math.floor(limit.bytes / (Number(env[devNodesVariable]) || 1)) }
}
