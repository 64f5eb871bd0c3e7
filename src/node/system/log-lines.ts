import { jsonText } from '../../base/json.ts'
import type { LogEvent } from '../../base/log-events.ts'
import { LogLevels } from '../../base/log-levels.ts'
import type { Log, LogLevel } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import { printable } from '../../base/log-text.ts'

type Fields = Readonly<Record<string, string | number | boolean | null>>

export interface LogLinesOptions {
  readonly format: 'text' | 'json'
  /** The initial level of the root logger. */
  readonly level: LogLevel
  /** Also sends each line of level `info` or above to the parent process over IPC, whatever the loggers' levels, as `{ level, event, message, fields }`. */
  readonly toParent: boolean
  /** Named in each line, if several brokers share the output. */
  readonly broker?: NodeId | undefined
  /** Replaces standard output. */
  readonly output?: ((text: string) => void) | undefined
}

const order: Readonly<Record<LogLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 }

/** Writes `[2026-01-31 12:00:00.123] WARN message (event)`, or one JSON object per line, to standard output. Survives a closed pipe. */
export class LogLines implements Log {
  readonly levels: LogLevels
  private readonly options: LogLinesOptions
  private parentIsBehind = false

  constructor(options: LogLinesOptions) {
    this.options = options
    this.levels = LogLevels.create(options.level)
    // Without a listener a closed pipe would end the process.
    process.stdout.on('error', () => {})
    process.stderr.on('error', () => {})
  }

  write(level: LogLevel, event: LogEvent, message: string, fields: Fields = {}): void {
    if (this.levels.isEnabled(level, event)) this.print(level, event, message, fields)
    if (this.options.toParent && order[level] >= order.info) this.sendToParent(level, { level, event, message, fields })
  }

  private print(level: LogLevel, event: LogEvent, message: string, fields: Fields): void {
    const now = new Date().toISOString()
    const { broker, output } = this.options
    const line =
      this.options.format === 'json'
        ? jsonText({ time: now, level, node: broker, event, message, ...fields })
        : textLine(now, level, event, broker === undefined ? message : `[broker ${broker}] ${message}`)
    if (output !== undefined) output(`${line}\n`)
    else if (process.stdout.writable) process.stdout.write(`${line}\n`)
  }

  /** While the parent is not reading, only errors are sent, so that the IPC queue cannot grow without bound. */
  private sendToParent(level: LogLevel, message: { readonly event: string } & Record<string, unknown>): void {
    if (process.send === undefined || !process.connected || (this.parentIsBehind && level !== 'error')) return
    const taken = process.send(message, undefined, undefined, () => (this.parentIsBehind = false))
    this.parentIsBehind = !taken
  }
}

/** `time` is in ISO 8601 format. */
export function textLine(time: string, level: LogLevel, event: string, message: string): string {
  return `[${time.slice(0, 10)} ${time.slice(11, 23)}] ${level.toUpperCase()} ${escapeMessage(level, message)} (${event})`
}

/**
 * Escapes control and invisible characters, which text from clients may contain. Only an error keeps line feeds, for a stack trace or a
 * list of problems, and only before an indented line that does not start like a log line.
 */
export function escapeMessage(level: string, message: string): string {
  return level === 'error'
    ? message
        .split(/\n(?= {2,}[^ [{])/)
        .map(printable)
        .join('\n')
    : printable(message)
}

export function logLinesFromEnvironment(defaultLevel: LogLevel = 'info', broker?: NodeId, output?: LogLinesOptions['output']): LogLines {
  const level = process.env['ODRADEK_LOG_LEVEL'] ?? defaultLevel
  return new LogLines({
    format: process.env['ODRADEK_LOG_FORMAT'] === 'json' ? 'json' : 'text',
    level: level in order ? (level as LogLevel) : 'info',
    toParent: process.env['ODRADEK_EVENTS'] === 'ipc',
    broker,
    output,
  })
}
