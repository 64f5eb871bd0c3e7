// The listeners and the log directory of a node that has no file and runs outside the image. Kafka's defaults would open it to the network,
// and store its records in /tmp, which a reboot may clear.
import { homedir } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { shellQuoted } from '../base/shell-quoted.ts'
import type { Environment } from '../config/environment.ts'
import { isLoopbackHost } from '../config/listeners.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'

const listenerPattern = /^\s*([^:]+):\/\/(.*):(\d+)\s*$/

/** Binds each of `listeners` to the loopback, unless it is advertised under another host, where clients must then reach it. */
export function localListeners(listeners: string, advertised: string): string {
  const hosts = new Map(advertised.split(',').map((it) => [partsOf(it)?.name, partsOf(it)?.host]))
  const local = listeners.split(',').map((listener) => {
    const parts = partsOf(listener)
    // A config provider supplies the listener, or the configuration's checks report it.
    if (parts === null) return listener
    const host = hosts.get(parts.name) ?? 'localhost'
    return isLoopbackHost(host.replace(/^\[(.*)\]$/, '$1')) ? `${parts.name}://${host}:${parts.port}` : listener
  })
  return local.join(',')
}

function partsOf(listener: string): { readonly name: string; readonly host: string; readonly port: string } | null {
  const [, name, host, port] = listenerPattern.exec(listener) ?? []
  return name === undefined || host === undefined || port === undefined ? null : { name: name.toUpperCase(), host, port }
}

/**
 * The directory does not depend on the working directory, so every start finds it. `temporary` is where Kafka and release 0.8.0 store the
 * same node. @throws StartProblem if that holds data, because the node would start empty beside it
 */
export function localLogDirectory(environment: Environment, temporary: string, holdsData: (directory: string) => boolean): string {
  const directory = join(dataHomeOf(environment), 'odradek', 'logs')
  if (!holdsData(temporary)) return directory
  throw new StartProblem(
    exitCodes.directory,
    `${temporary} holds a node's data, but the default log directory is ${directory}. To use that data, stop its node, ` +
      `move the directory to a permanent place, and set KAFKA_LOG_DIRS to it. To start without it, set KAFKA_LOG_DIRS=${shellQuoted(directory)}.`,
  )
}

/** As in the XDG Base Directory Specification, which ignores a relative path. */
function dataHomeOf(environment: Environment): string {
  const given = environment[process.platform === 'win32' ? 'LOCALAPPDATA' : 'XDG_DATA_HOME'] ?? ''
  return isAbsolute(given) ? given : join(environment['HOME'] || homedir(), '.local', 'share')
}
