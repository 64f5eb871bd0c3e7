// The options that all cluster commands share. Every start of the program loads this file, so it imports only types from the rest.
import { join } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { defaultPort, parseAddresses } from '../../base/address.ts'
import type { Millis } from '../../base/units.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import { isReachable } from '../../node/system/files.ts'
import { parseDuration, parseNodeId, parsePartitions } from '../option-parsers.ts'
import type { Context } from './context.ts'

export interface ClusterFlags {
  /** Undefined unless the option or its variable is set. */
  readonly bootstrapServer?: readonly Endpoint[]
  readonly commandConfig?: string
  /** Hosts, separated by commas. */
  readonly ssh?: string
  readonly output: string
  readonly timeout: Millis
  readonly yes?: boolean
  readonly allowLoss?: readonly string[] | undefined
}

/**
 * Runs a command's action, reports its error and sets the exit status: the number that `work` returns, or 0.
 * `checkInput` runs before the logins of `--ssh`, so it must not use the context's client.
 */
export type Run = (
  command: Command,
  work: (context: Context) => Promise<number | void>,
  checkInput?: (context: Context) => Promise<unknown>,
) => Promise<void>

export const defaultBootstrap: readonly Endpoint[] = [{ host: '127.0.0.1', port: defaultPort }]
export const timeoutMsDefault: Millis = 15_000

export function parseEndpoints(text: string): Endpoint[] {
  const endpoints = parseAddresses(text)
  if (endpoints !== null) return endpoints
  throw new InvalidArgumentError('Expected host:port, or several separated by commas. Write an IPv6 address as [::1]:9092.')
}

/** The first of `formats` is the default. */
export function outputOption(formats: readonly string[] = ['table', 'json']): Option {
  return new Option('-o, --output <format>', 'output format').choices(formats).default(formats[0])
}

export function connectionOptions(): Option[] {
  return [
    new Option(
      '-b, --bootstrap-server <host:port,…>',
      `brokers to connect to (default: those of --command-config, or 127.0.0.1:${defaultPort})`,
    )
      .env('ODRADEK_BOOTSTRAP_SERVER')
      .argParser(parseEndpoints),
    new Option('--command-config <file>', 'client properties file with TLS and SASL settings').env('ODRADEK_COMMAND_CONFIG'),
    new Option('--ssh <host,…>', 'connect from these hosts over ssh; without --command-config, log in as their node').env('ODRADEK_SSH'),
  ]
}

export function childOf(parent: Command, name: string): Command {
  const child = parent.commands.find((it) => it.name() === name)
  if (child === undefined) throw new Error(`The command ${name} is not declared.`)
  return child
}

/** Adds a subcommand with the shared options. */
export function clusterCommand(parent: Command, name: string, description: string, formats?: readonly string[]): Command {
  const options = [
    ...connectionOptions(),
    outputOption(formats),
    new Option('--timeout <duration>', 'time limit of each request, with its retries')
      .argParser(parseDuration)
      .default(timeoutMsDefault, '15s'),
  ]
  const command = parent.command(name).description(description)
  for (const option of options) command.addOption(option.helpGroup('Cluster options:'))
  return command
}

/** As in Kafka's tools, a controller can take the place of a broker. */
export function controllerCommand(parent: Command, name: string, description: string): Command {
  const option = new Option('--bootstrap-controller <host:port,…>', 'controllers to connect to, instead of brokers')
  return clusterCommand(parent, name, description)
    .addOption(option.argParser(parseEndpoints).helpGroup('Cluster options:'))
    .hook('preAction', (command) => {
      const controllers: unknown = command.getOptionValue('bootstrapController')
      if (controllers === undefined) return
      if (command.getOptionValueSource('bootstrapServer') === 'cli')
        command.error('error: --bootstrap-controller cannot be used with --bootstrap-server')
      command.setOptionValue('bootstrapServer', controllers)
    })
}

/** Works on the directory of `odradek deploy init`, and connects with its client configuration unless the command line names another. */
export function deploymentCommand(parent: Command, name: string, description: string): Command {
  return clusterCommand(parent, name, description)
    .option('--cluster <directory>', 'directory that "odradek deploy init" wrote', 'cluster')
    .hook('preAction', maybeUseClientConfig)
}

/** For a command that also works on a cluster without such a directory. Its flags are MembershipFlags. */
export function withOptionalDirectory(command: Command): Command {
  return command
    .option('--cluster <directory>', 'directory of "odradek deploy init" to update (default: that of --command-config, or ./cluster)')
    .hook('preAction', maybeUseClientConfig)
}

export function maybeUseClientConfig(command: Command): void {
  const { cluster, ssh, offline } = command.opts<{ cluster?: string; ssh?: string; offline?: boolean }>()
  if (cluster === undefined || ssh || command.getOptionValueSource('commandConfig') === 'cli') return
  const path = join(cluster, 'admin', 'client.properties')
  if (isReachable(path) || !isReachable(join(cluster, 'admin'))) command.setOptionValue('commandConfig', path)
  else if (offline !== true) command.error(`error: ${path} is missing, as in a git checkout. Pass --ssh HOST or --command-config FILE.`)
}

/** Its flags are a PartitionScope. */
export function partitionsCommand(parent: Command, name: string, description: string): Command {
  return clusterCommand(parent, name, description)
    .option('--topic <topic>', 'only this topic')
    .option('-p, --partition <n,…>', 'only these partitions of the topic (repeatable)', parsePartitions)
}

/** For commands that call `context.confirm`. */
export function yesOption(): Option {
  return new Option('-y, --yes', 'do not ask for confirmation')
}

/** For commands that call `confirmLoss` or `checkConsent`. The value is required, because an optional one would swallow an argument. */
export function allowLossOption(description = 'let only these topics and queues lose records'): Option {
  return new Option('--allow-loss <name,…>', description).argParser((text, before: readonly string[] | undefined) => {
    // Commander takes the next word even if it is an option, such as --dry-run or -bhost:9092.
    if (text.startsWith('-')) throw new InvalidArgumentError('Expected names, such as --allow-loss=orders,payments.')
    return [...(before ?? []), ...text.split(',').flatMap((it) => it.trim() || [])]
  })
}

export function dryRunOption(): Option {
  return new Option('--dry-run', 'show the change without applying it').default(false)
}

export function withDecodeOptions(command: Command): Command {
  const decodeOption = (flags: string, description: string) => new Option(flags, description).implies({ decode: true })
  return command
    .addOption(decodeOption('--schema-registry <url>', 'decode Avro, Protobuf and JSON Schema records with this registry'))
    .option('--decode', "the same, with the registry of --command-config or the cluster's own")
    .option('--no-decode', "do not decode with the cluster's registry")
    .addOption(decodeOption('--value-schema-file <file>', 'decode the values with this .avsc, .proto or .json file'))
    .addOption(decodeOption('--key-schema-file <file>', 'the same for the keys'))
    .addOption(decodeOption('--value-message <name>', "Protobuf message in the values' file (default: as in the record, or the first)"))
    .addOption(decodeOption('--key-message <name>', 'the same for the keys'))
}

export function excludeBrokerOption(description: string): Option {
  return new Option('--exclude-broker <id,…>', description)
    .argParser((text, before: readonly number[]) => [...before, ...text.split(',').map(parseNodeId)])
    .default([], 'none')
}

/** Moves shared options from before the subcommand to after it, so that `odradek -b host:9092 topic list` works. */
export function withSharedOptionsLast(args: readonly string[]): string[] {
  let count = 0
  for (;;) {
    const word = args[count] ?? ''
    if (/^(?:-[bo]|--(?:bootstrap-server|command-config|ssh|output|timeout))$/.test(word)) count += 2
    else if (/^(?:-[bo].|--(?:bootstrap-server|command-config|ssh|output|timeout)=)/.test(word)) count += 1
    else break
  }
  const rest = args.slice(count)
  return rest.toSpliced(rest.includes('--') ? rest.indexOf('--') : rest.length, 0, ...args.slice(0, count))
}
