import { type ChildProcess, fork } from 'node:child_process'
import type { ListenerSocket } from './listener-sockets.ts'
import { helperOutputFd } from './messages.ts'

/**
 * Starts the helper, which inherits each socket under the same descriptor number and so needs no spare descriptors. Returns null if the
 * broker has closed one of the sockets since they were listed. Its event loop is then slow, but does not hang.
 */
export function forkHelper(sockets: readonly ListenerSocket[]): ChildProcess | null {
  const length = sockets.reduce((highest, { fd }) => Math.max(highest, fd), helperOutputFd) + 1
  const stdio = Array.from({ length }, (): 'ignore' | 'ipc' | number => 'ignore')
  stdio[0] = 'ipc'
  stdio[helperOutputFd] = 1
  for (const { fd } of sockets) stdio[fd] = fd
  // The node's debugger, preloaded agents, event channel and large thread pool are not meant for the helper.
  const env = { ...process.env, NODE_OPTIONS: undefined, ODRADEK_EVENTS: undefined, UV_THREADPOOL_SIZE: undefined }
  try {
    return fork(new URL('./watchdog-helper.js', import.meta.url), { stdio, env, execArgv: [], serialization: 'advanced' })
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EBADF') return null
    throw error
  }
}
