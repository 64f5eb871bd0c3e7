import { isReachable } from './system/files.ts'

/** The start of the message about a port in use. It names a command that comes with the platform. */
export function portInUseAdvice(port: number | string, platform: NodeJS.Platform = process.platform): string {
  return `Port ${port} is in use. Stop the process or container that listens on it (see ${listenerCommand(port, platform)}, or docker ps)`
}

function listenerCommand(port: number | string, platform: NodeJS.Platform): string {
  if (platform === 'win32') return `netstat -ano | findstr :${port}`
  if (platform !== 'linux') return `lsof -nP -iTCP:${port} -sTCP:LISTEN`
  return isReachable('/etc/alpine-release') ? 'netstat -ltnp' : `ss -ltnp 'sport = :${port}'`
}
