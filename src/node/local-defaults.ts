// Two defaults of a node outside the image. Kafka's would open it to the network, and store its records in /tmp, which a reboot may clear.
import { homedir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { shellQuoted } from '../base/shell-quoted.ts'
import type { Environment } from '../config/environment.ts'
import { isLoopbackHost } from '../config/listeners.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { writeDenial } from './image/write-denial.ts'
import { metaPropertiesName } from './meta-properties-name.ts'

export const kafkaLogDirectory = '/tmp/kafka-logs'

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
 * The directory does not depend on the working directory, so every command finds it. `temporary` is where Kafka and release 0.8.0 store the
 * same node. @throws StartProblem if that holds data, because the node would start empty beside it
 */
export function localLogDirectory(environment: Environment, temporary: string, exists: (path: string) => boolean): string {
  const directory = join(dataHomeOf(environment), 'odradek', 'logs')
  // A directory that this user cannot write holds another account's node.
  if (writeDenial(temporary) !== null || !exists(join(temporary, metaPropertiesName))) return directory
  const move = `mkdir -p ${shellQuoted(dirname(directory))} && mv ${temporary} ${shellQuoted(directory)}`
  throw new StartProblem(
    exitCodes.directory,
    `${temporary} holds a node's data, but the default log directory is ${directory}. Set log.dirs or KAFKA_LOG_DIRS to the one that this node must use.` +
      (exists(directory) ? '' : ` Or stop the node that uses the data, and move it: ${move}`),
  )
}

/** As in the XDG Base Directory Specification, which ignores a relative path. */
function dataHomeOf(environment: Environment): string {
  const given = environment[process.platform === 'win32' ? 'LOCALAPPDATA' : 'XDG_DATA_HOME'] ?? ''
  return isAbsolute(given) ? given : join(environment['HOME'] || homedir(), '.local', 'share')
}
