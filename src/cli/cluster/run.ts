import { resendNote } from '../../admin/resent-changes.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { plaintext } from '../../config/plaintext.ts'
import { exitCodes, StartProblem } from '../../node/exit-codes.ts'
import { systemErrorText } from '../../node/system/file-errors.ts'
import { type ClusterFlags, defaultBootstrap } from './command.ts'
import { CommandError, Context } from './context.ts'
import { escapeText } from './output.ts'
import type { Terminal } from './terminal.ts'

const keepAliveMs = 60_000

/** Returns the exit status. An error is printed on stderr. */
export async function runCommand(
  terminal: Terminal,
  flags: ClusterFlags,
  work: (context: Context) => Promise<number | void>,
  checkInput?: (context: Context) => Promise<unknown>,
): Promise<number> {
  const abort = new AbortController()
  const output: { error: NodeJS.ErrnoException | null } = { error: null }
  terminal.onInterrupt(() => abort.abort())
  terminal.stderr.on('error', () => {})
  terminal.stdout.on('error', (error) => {
    output.error ??= error
    abort.abort()
  })
  // The clock's timers do not keep the process alive, and between two attempts nothing else does.
  const keepAlive = setInterval(() => {}, keepAliveMs)
  const warn = (message: string): void => void terminal.stderr.write(`${escapeText(message)}\n`)
  let opened: Context | null = null
  const fail = (lines: readonly string[], status: number): number => {
    for (const line of lines) warn(line)
    if (opened?.hasResentChange === true) warn(resendNote)
    return status
  }
  let status: number
  try {
    const context = (opened = await openContext(terminal, flags, abort.signal, warn))
    const { ssh } = flags
    const run = async (): Promise<number | void> => {
      await checkInput?.(context)
      return ssh ? (await import('../deploy/hosts/relay.ts')).throughSsh(context, ssh.split(','), work) : work(context)
    }
    status = (await run().finally(() => context.close())) ?? exitCodes.ok
    await new Promise((resolve) => terminal.stdout.write('', resolve))
  } catch (error) {
    if (!hasCode(error, 'CANCELLED')) return fail(error instanceof StartProblem ? error.lines : [messageOf(error, flags)], statusOf(error))
    status = output.error === null ? exitCodes.interrupted : exitCodes.ok
  } finally {
    clearInterval(keepAlive)
  }
  // A reader such as `head` closes the pipe when it has enough.
  if (output.error === null || output.error.code === 'EPIPE') return status === exitCodes.ok ? status : fail([], status)
  return fail([`Cannot write the output: ${output.error.message}.`], exitCodes.failed)
}

export async function openContext(
  terminal: Terminal,
  flags: ClusterFlags,
  signal: AbortSignal,
  warn: (message: string) => void = () => {},
): Promise<Context> {
  const path = flags.commandConfig ?? ''
  const file = path === '' ? null : (await import('./command-config.ts')).readCommandConfig(path, terminal.env, warn)
  const bootstrap = flags.bootstrapServer ?? file?.bootstrapServers() ?? defaultBootstrap
  return new Context(terminal, flags, { bootstrap, security: file?.security ?? plaintext }, signal, file?.schemaRegistryOptions)
}

function messageOf(error: unknown, { commandConfig = '' }: ClusterFlags): string {
  if (hasCode(error, 'WRONG_PROTOCOL', 'AUTHENTICATION_FAILED'))
    return `${error.message} ${commandConfig === '' ? 'Pass TLS and SASL settings with --command-config.' : `Check the settings in ${commandConfig}.`}`
  return systemErrorText(error) ?? (error instanceof Error ? error.message : String(error))
}

function statusOf(error: unknown): number {
  if (error instanceof CommandError || error instanceof StartProblem) return error.exitCode
  return error instanceof AdminError && error.code === 'INVALID_ARGUMENT' ? exitCodes.usage : exitCodes.failed
}
