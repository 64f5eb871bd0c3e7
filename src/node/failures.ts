import { DiskError, NetworkError } from '../base/ports.ts'
import { TlsSettingError } from '../base/tls-settings.ts'
import { type ExitCode, exitCodes, StartProblem } from './exit-codes.ts'
import { portInUseAdvice } from './port-advice.ts'
import { systemErrorText } from './system/file-errors.ts'

/** The reason that a node failed, in a form that can be sent between threads. */
export interface Failure {
  readonly exitCode: ExitCode
  readonly message: string
}

/** Errors whose message is a complete explanation. They are matched by name, because their modules are loaded lazily. */
const selfExplanatoryErrors: ReadonlySet<string> = new Set([
  'RegistrationRefusedError',
  'ForeignEnsembleError',
  'EnsembleUnreachableError',
  'ZooKeeperSettingError',
  'NoStoppedClusterError',
  'MigrationTargetError',
  'MetadataLogError',
  'QuorumStateError',
  'ZnodeError',
])

/** Maps an error to the message for the operator and the exit status. */
export function failureOf(error: unknown): Failure {
  if (error instanceof StartProblem) return { exitCode: error.exitCode, message: error.message }
  if (error instanceof TlsSettingError) return { exitCode: exitCodes.usage, message: `${error.message}.` }
  // Matched by name, because the broker's modules are loaded only on a broker.
  if (error instanceof Error && ['DirectoryProblem', 'BrokerRemovedError'].includes(error.name))
    return { exitCode: exitCodes.directory, message: error.message }
  if (error instanceof NetworkError) return { exitCode: exitCodes.port, message: networkAdvice(error) }
  if (error instanceof DiskError) return { exitCode: exitCodes.directory, message: diskAdvice(error) }
  const systemError = systemErrorText(error)
  if (systemError !== null) return { exitCode: exitCodes.failed, message: `${systemError}.` }
  // These errors are not bugs, and a stack trace would bury their message.
  if (error instanceof Error && selfExplanatoryErrors.has(error.name)) return { exitCode: exitCodes.failed, message: error.message }
  return { exitCode: exitCodes.failed, message: error instanceof Error ? (error.stack ?? error.message) : String(error) }
}

function networkAdvice({ code, message, listenAddress: at }: NetworkError): string {
  const address = at === undefined ? 'the address' : `${at.host}:${at.port}`
  return bindAdvice(code, 'listeners', address, at?.port ?? '') ?? `Network error: ${message}.`
}

/** Explains why the listener of a configuration key cannot bind. Null if the error code has no specific advice. */
export function bindAdvice(code: string | undefined, key: string, address: string, port: number | string): string | null {
  switch (code) {
    case 'EADDRINUSE':
      return `${portInUseAdvice(port)}, or choose another port in '${key}'.`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `${address} is not an address of this machine. Correct '${key}' (an empty host binds to all interfaces).`
    case 'EACCES':
      return `This user may not listen on port ${port} (ports below 1024 require privileges). Choose another port in '${key}'.`
    default:
      return null
  }
}

/** The unit's sandbox makes a directory read-only if it was missing from its mounted disk when the service started. */
export function readOnlyAdvice(path: string): string {
  return (
    `${path} is on a read-only file system (EROFS). Check its disk and its mount. ` +
    'Under systemd, check that ReadWritePaths= names the directory, and restart the service.'
  )
}

function diskAdvice(error: DiskError): string {
  switch (error.code) {
    case 'EAGAIN':
      return `${error.path} is locked by another process. Stop that process, or change this node's log.dirs.`
    case 'ENOSPC':
      return `The disk that holds ${error.path} is full. Free disk space and restart the node. No acknowledged data was lost.`
    case 'EDQUOT':
      return `The disk quota for ${error.path} is used up. Free disk space or raise the quota, and restart the node. No acknowledged data was lost.`
    case 'EACCES':
    case 'EPERM':
      return `This user cannot write to ${error.path} (${error.code}). Fix its permissions (if root formatted the directory, with chown -R), or change 'log.dirs'.`
    case 'EROFS':
      return readOnlyAdvice(error.path)
    case 'EMFILE':
    case 'ENFILE':
      return `Too many open files (${error.code}). Raise the limit (ulimit -n) and restart the node.`
    default:
      return `Disk error: ${error.message}.`
  }
}
