import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { pathExists } from '../system/files.ts'

/** A listening socket, or a connection that it has accepted. */
export interface ListenerSocket {
  readonly fd: number
  /** See `identityOf`. */
  readonly identity: string
  readonly isListening: boolean
}

/** TCP_LISTEN in /proc/net/tcp. */
const listenState = '0A'

/** The TCP sockets of this process whose local port is one of `ports`. Linux only. */
export function listenerSockets(ports: readonly number[]): readonly ListenerSocket[] {
  const states = new Map<string, string>()
  for (const table of ['/proc/self/net/tcp', '/proc/self/net/tcp6'].filter((path) => pathExists(path))) {
    for (const line of readFileSync(table, 'latin1').split('\n')) {
      const { 1: localAddress = '', 3: state = '', 9: inode = '' } = line.trim().split(/ +/)
      if (ports.includes(Number.parseInt(localAddress.split(':')[1] ?? '', 16))) states.set(`socket:[${inode}]`, state)
    }
  }
  return readdirSync('/proc/self/fd')
    .map(Number)
    .flatMap((fd) => {
      const identity = identityOf(fd)
      return identity !== null && states.has(identity) ? [{ fd, identity, isListening: states.get(identity) === listenState }] : []
    })
}

/** `socket:[inode]` for a socket; null if the descriptor is closed. Unlike fstat, this never waits for a file's disk. */
export function identityOf(fd: number): string | null {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`)
  } catch {
    return null
  }
}
