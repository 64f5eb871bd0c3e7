import type { Log } from '../../base/ports.ts'

/** The log of a command that has none of its own: Node prints these lines to standard error. */
export const processWarnings: Pick<Log, 'write'> = {
  write: (_level, event, message) => process.emitWarning(message, { code: event }),
}

/** Suppresses the warning of an experimental API, which an operator cannot act on and which would break a log of JSON lines. */
export function withoutWarnings<T>(work: () => T): T {
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => {}
  try {
    return work()
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}
