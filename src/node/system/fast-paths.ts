// Switches for the faster paths that use private interfaces of Node (decision 0008). Threads that start later inherit them.
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'

export type FastPath = 'shared-read-buffer' | 'shared-tls-buffer' | 'socket-descriptor'

export function isEnabled(path: FastPath): boolean {
  return getEnvironmentData(path) !== 'disabled'
}

export function disable(path: FastPath): void {
  setEnvironmentData(path, 'disabled')
}
