import type { Log } from '../../base/ports.ts'

/** The log of a command that has none of its own: Node prints these lines to standard error. */
export const processWarnings: Pick<Log, 'write'> = {
  write: (_level, event, message) => process.emitWarning(message, { code: event }),
}
