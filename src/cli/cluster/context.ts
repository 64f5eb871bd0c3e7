import { watchResends } from '../../admin/resent-changes.ts'
import { addressOf } from '../../base/address.ts'
import { AdminClient, type AdminClientOptions } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { jsonText } from '../../base/json.ts'
import type { OutgoingNetwork } from '../../base/ports.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Millis } from '../../base/units.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { clientPorts } from '../../node/system/client-ports.ts'
import type { ClusterFlags } from './command.ts'
import { escapeText } from './output.ts'
import type { Terminal } from './terminal.ts'

/** Ends a command with one message. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly exitCode: number
  constructor(message: string, exitCode: number = exitCodes.failed) {
    super(message)
    this.exitCode = exitCode
  }
}

export function usageError(message: string): CommandError {
  return new CommandError(message, exitCodes.usage)
}

/** For a command that continues where it stopped. */
export function interruptedError(): CommandError {
  return new CommandError('Interrupted. Run the command again to continue.', exitCodes.interrupted)
}

export type Connection = Pick<AdminClientOptions, 'bootstrap' | 'security'> & { readonly network?: OutgoingNetwork }

/** Without a terminal, progress takes one line per interval. */
const progressIntervalMs: Millis = 5_000
const clearLine = '\r\u001b[K'

/** The client, input and output of one command. Data goes to stdout and everything else to stderr. Only `write` does not escape. */
export class Context {
  readonly terminal: Terminal
  readonly flags: ClusterFlags
  /** Aborted by SIGINT, SIGTERM or a closed stdout. */
  readonly signal: AbortSignal
  /** Connects on first use. `signal` cancels its calls. */
  readonly client: AdminClient
  /** From the file of `--command-config`. */
  readonly schemaRegistryOptions: () => ConfigLayer
  private readonly ports = clientPorts()
  private readonly connection: Connection
  private readonly clients: (AdminClient | Context)[] = []
  private readonly resendChecks: (() => boolean)[] = []
  private progressLine = { isShown: false, nextAt: 0 }
  private lastProblem = ''
  /** The clients of one command meet the same problem. */
  private readonly onProblem = ({ message }: AdminError): void => {
    if (message !== this.lastProblem) this.note(`Still trying. ${message}`)
    this.lastProblem = message
  }

  constructor(
    terminal: Terminal,
    flags: ClusterFlags,
    connection: Connection,
    signal: AbortSignal,
    schemaRegistryOptions = (): ConfigLayer => new Map(),
  ) {
    this.terminal = terminal
    this.flags = flags
    this.connection = connection
    this.signal = signal
    this.schemaRegistryOptions = schemaRegistryOptions
    this.client = this.newClient({ signal })
  }

  /** Another client, which `signal` does not cancel: for cleaning up after an interrupt. It is closed when the command ends. */
  newClient(options?: Partial<AdminClientOptions>): AdminClient {
    const onClusterChanged = (message: string): void => this.note(message)
    const messages = { onClusterChanged, onProblem: this.onProblem, bootstrapSetting: '--bootstrap-server' }
    const { network = this.ports.network, ...connection } = this.connection
    const client =
      options === undefined
        ? this.client.fork()
        : new AdminClient({ ...this.ports, network }, { ...connection, timeoutMs: this.flags.timeout, ...messages, ...options })
    this.clients.push(client)
    this.resendChecks.push(watchResends(client))
    return client
  }

  /** The same command with another way to the cluster. It is closed when the command ends. */
  withConnection(connection: Connection, timeout = this.flags.timeout): Context {
    const context = new Context(this.terminal, { ...this.flags, timeout }, connection, this.signal, this.schemaRegistryOptions)
    context.progressLine = this.progressLine
    this.clients.push(context)
    this.resendChecks.push(() => context.hasResentChange)
    return context
  }

  /** A change was sent to the controller twice, so its own first attempt may be the reason for a refusal. */
  get hasResentChange(): boolean {
    return this.resendChecks.some((wasResent) => wasResent())
  }

  /** Whether `--command-config` names a schema registry, whose ids may differ from those of the cluster's own. */
  get namesSchemaRegistry(): boolean {
    try {
      return this.schemaRegistryOptions().has('url')
    } catch {
      // Invalid registry keys fail only the commands that use them.
      return true
    }
  }

  /** A command to advise, with the options that lead to the same cluster. */
  commandLine(command: string, ...args: readonly (string | number)[]): string {
    const { bootstrapServer, commandConfig, ssh } = this.flags
    const addresses = bootstrapServer?.map(addressOf).join()
    const words = [
      ...args.map(String),
      ...(addresses ? ['-b', addresses] : []),
      ...(commandConfig ? ['--command-config', commandConfig] : []),
      ...(ssh ? ['--ssh', ssh] : []),
    ]
    return ['odradek', command, ...words.map((it) => shellQuoted(it))].join(' ')
  }

  /** Prints the result: `data` with `-o json`, otherwise the lines. */
  print(data: unknown, lines: () => readonly string[]): void {
    this.clearProgress()
    const texts = this.flags.output === 'json' ? [jsonText(data, 2)] : lines().map(escapeText)
    this.terminal.stdout.write(texts.map((it) => `${it}\n`).join(''))
  }

  /** Writes to stdout unchanged, and waits until the operating system has accepted the chunk. */
  async write(chunk: string | Uint8Array): Promise<void> {
    this.clearProgress()
    await new Promise<void>((resolve, reject) => {
      const cancel = (): void => reject(new AdminError('CANCELLED', 'The operation was cancelled.'))
      if (this.signal.aborted) return cancel()
      this.signal.addEventListener('abort', cancel)
      this.terminal.stdout.write(chunk, (error) => {
        // A failed write aborts the signal.
        if (error) return
        this.signal.removeEventListener('abort', cancel)
        resolve()
      })
    })
  }

  note(line: string): void {
    this.clearProgress()
    this.terminal.stderr.write(`${escapeText(line)}\n`)
  }

  /** Replaces the previous progress line. */
  progress(line: string): void {
    const { stderr, env } = this.terminal
    if (stderr.isTTY === true && env['TERM'] !== 'dumb') {
      stderr.write(clearLine + escapeText(line).slice(0, (stderr.columns || 80) - 1))
      this.progressLine.isShown = true
    } else if (this.ports.clock.mono() >= this.progressLine.nextAt) {
      this.progressLine.nextAt = this.ports.clock.mono() + progressIntervalMs
      this.note(line)
    }
  }

  /** The name before each question. A command that does not reach its cluster through `client` must replace this function. */
  clusterName = async (): Promise<string | null> => {
    const { readClusterName } = await import('../../admin/cluster.ts')
    return readClusterName(this.client, this.client.clusterId ?? this.connection.bootstrap.map(addressOf).join())
  }

  /** Whether `confirm` waits for the user. */
  get asks(): boolean {
    return this.flags.yes !== true && this.terminal.stdin.isTTY === true
  }

  /** Returns if the user agrees or passed `--yes`, and throws otherwise. Without a terminal, `--yes` is required unless `optional`. The `preview` lines precede the question. */
  async confirm(
    question: string,
    {
      optional = false,
      preview = [],
      declined = 'Nothing was changed.',
    }: { readonly optional?: boolean; readonly preview?: readonly string[]; readonly declined?: string } = {},
  ): Promise<void> {
    if (this.flags.yes === true) return
    if (this.terminal.stdin.isTTY !== true) {
      if (optional) return
      throw usageError(`${question} Standard input is not a terminal, so pass --yes to confirm.`)
    }
    this.clearProgress()
    for (const line of preview) this.note(line)
    const { ask } = await import('./prompt.ts')
    const name = await this.clusterName()
    const prefix = name === null ? '' : `[${name}] `
    const reply = await ask(this.terminal, `${escapeText(prefix + question)} [y/N] `, { signal: this.signal })
    if (!/^y(?:es)?$/i.test(reply.trim())) throw new CommandError(`Not confirmed. ${declined}`)
  }

  close(): void {
    this.clearProgress()
    for (const client of this.clients) client.close()
  }

  private clearProgress(): void {
    if (this.progressLine.isShown) this.terminal.stderr.write(clearLine)
    this.progressLine.isShown = false
  }
}
