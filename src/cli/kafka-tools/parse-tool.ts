// Parses the common flags of Kafka's tools. An unknown flag is refused, because ignoring it would change the command's meaning.
import { Command, InvalidArgumentError, Option } from 'commander'
import type { Millis } from '../../base/units.ts'
import { type ClusterFlags, parseEndpoints } from '../cluster/command.ts'
import type { Terminal } from '../cluster/terminal.ts'

export interface TopicsFlags {
  /** A name for `create`, and otherwise a regular expression. */
  readonly topic?: string
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: Readonly<Record<string, string>>
  readonly ifExists?: boolean
  readonly ifNotExists?: boolean
  readonly excludeInternal?: boolean
  readonly underReplicatedPartitions?: boolean
  readonly unavailablePartitions?: boolean
}

const topicVerbs = ['list', 'describe', 'create', 'alter', 'delete'] as const
export type TopicVerb = (typeof topicVerbs)[number]

export type ToolAction =
  | { readonly kind: 'topics'; readonly verb: TopicVerb; readonly flags: TopicsFlags }
  | { readonly kind: 'cluster-id' | 'api-versions' }
  /** `odradek produce` or `odradek consume` does the work. */
  | { readonly kind: 'records'; readonly topic: string; readonly odradekArguments: readonly string[] }

export interface ToolCall {
  readonly flags: ClusterFlags
  readonly action: ToolAction
}

interface Tool {
  /** The `odradek` command that can do more. */
  readonly replacement: string
  /** Adds the tool's flags, and returns the function that reads them after parsing. Absent for a tool without a translation. */
  readonly define?: (command: Command) => () => ToolAction
}

/** Kafka's `default.api.timeout.ms`. */
const timeoutMs: Millis = 60_000

const tools: ReadonlyMap<string, Tool> = new Map([
  ['kafka-topics', { replacement: 'topic', define: defineTopics }],
  ['kafka-console-producer', { replacement: 'produce', define: defineProducer }],
  ['kafka-console-consumer', { replacement: 'consume', define: defineConsumer }],
  ['kafka-cluster', { replacement: 'node', define: defineCluster }],
  ['kafka-broker-api-versions', { replacement: 'health', define: () => () => ({ kind: 'api-versions' }) }],
  ['kafka-acls', { replacement: 'acl' }],
  ['kafka-configs', { replacement: 'config' }],
  ['kafka-consumer-groups', { replacement: 'group' }],
  ['kafka-metadata-quorum', { replacement: 'quorum' }],
  ['kafka-reassign-partitions', { replacement: 'rebalance' }],
] satisfies [string, Tool][])

/** @throws CommanderError after it has printed the help or the problem */
export function parseTool(name: string, args: readonly string[], output: Pick<Terminal, 'stdout' | 'stderr'>): ToolCall {
  const command: Command = new Command(name)
    .exitOverride()
    .configureOutput({ writeOut: (text) => output.stdout.write(text), writeErr: (text) => output.stderr.write(text) })
  if (name === 'zookeeper-server-start')
    command.error('This image has no ZooKeeper. Use KRaft (in Testcontainers: withKraft()), or run ZooKeeper in another container.')
  const tool = tools.get(name)
  if (tool?.define === undefined) command.error(`${name} is not supported in this image. Use 'odradek ${tool?.replacement ?? 'help'}'.`)
  command
    .showSuggestionAfterError(false)
    .showHelpAfterError(`This image supports only the flags in '${name} --help'. See also 'odradek ${tool.replacement} --help'.`)
    .option('-b, --bootstrap-server <host:port,…>', 'brokers to connect to (required)')
    .option('--command-config <file>', 'client properties file with TLS and SASL settings')
  const read = tool.define(command)
  command.parse(args, { from: 'user' })
  const action = read()
  const { bootstrapServer, commandConfig } = connectionOf(command)
  try {
    const flags = { bootstrapServer: parseEndpoints(bootstrapServer), output: 'table', timeout: timeoutMs }
    return { flags: commandConfig === undefined ? flags : { ...flags, commandConfig }, action }
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error
    return command.error(`error: --bootstrap-server is invalid. ${error.message}`)
  }
}

function connectionOf(command: Command): { readonly bootstrapServer: string; readonly commandConfig: string | undefined } {
  const { bootstrapServer, commandConfig } = command.opts<{ bootstrapServer?: string; commandConfig?: string }>()
  return { bootstrapServer: bootstrapServer ?? command.error('error: --bootstrap-server is required'), commandConfig }
}

/** Adds an older name of a flag. `key` is Commander's name for the flag's value. */
function addAlias(command: Command, flags: string, key: string, description: string): void {
  const option = new Option(flags, description)
  command.addOption(option).on(`option:${option.name()}`, (value: string) => command.setOptionValue(key, value))
}

function integer(text: string): number {
  if (!/^-?\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected an integer.')
  return Number(text)
}

/** Collects `name=value`. `known` limits the names. */
function assignments(known?: readonly string[]): (text: string, before?: Readonly<Record<string, string>>) => Record<string, string> {
  return (text, before) => {
    const [, name, value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? []
    if (name === undefined) throw new InvalidArgumentError('Expected name=value.')
    if (known?.includes(name) === false) throw new InvalidArgumentError(`Only ${known.join(' and ')} are supported.`)
    return { ...before, [name]: value }
  }
}

function defineTopics(command: Command): () => ToolAction {
  for (const verb of topicVerbs) command.option(`--${verb}`, `${verb} topics`)
  /** The flags that apply only to some verbs. */
  const limited: readonly [Option, ...TopicVerb[]][] = [
    [new Option('--partitions <count>', 'number of partitions').argParser(integer), 'create', 'alter'],
    [new Option('--replication-factor <count>', 'replicas per partition').argParser(integer), 'create'],
    [new Option('--config <name=value>', 'topic configuration (repeatable)').argParser(assignments()), 'create'],
    [new Option('--if-not-exists', 'succeed if the topic exists'), 'create'],
    [new Option('--if-exists', 'succeed if no topic matches'), 'describe', 'alter', 'delete'],
    [new Option('--exclude-internal', 'omit internal topics'), 'list', 'describe'],
    [new Option('--under-replicated-partitions', 'only partitions with a replica outside the ISR'), 'describe'],
    [new Option('--unavailable-partitions', 'only partitions without a leader'), 'describe'],
  ]
  command.option('--topic <topic>', 'a name with --create, and otherwise a regular expression')
  for (const [option] of limited) command.addOption(option)
  return () => {
    const [verb, other] = topicVerbs.filter((it) => command.getOptionValue(it) === true)
    if (verb === undefined || other !== undefined) return command.error(`error: pass exactly one of --${topicVerbs.join(', --')}`)
    for (const [option, ...verbs] of limited) {
      if (command.getOptionValue(option.attributeName()) !== undefined && !verbs.includes(verb))
        command.error(`error: --${option.name()} cannot be used with --${verb}`)
    }
    const flags = command.opts<TopicsFlags>()
    if (verb !== 'list' && verb !== 'describe' && flags.topic === undefined) command.error(`error: --${verb} needs --topic`)
    if (verb === 'alter' && flags.partitions === undefined) command.error('error: --alter needs --partitions')
    return { kind: 'topics', verb, flags }
  }
}

function defineCluster(command: Command): () => ToolAction {
  command.argument('<action>', 'only cluster-id is supported')
  addAlias(command, '-c, --config <file>', 'commandConfig', 'same as --command-config')
  return () => (command.args[0] === 'cluster-id' ? { kind: 'cluster-id' } : command.error('error: only cluster-id is supported'))
}

interface ConsoleFlags {
  readonly topic: string
  readonly property?: Readonly<Record<string, string>>
  readonly readerProperty?: Readonly<Record<string, string>>
  readonly formatterProperty?: Readonly<Record<string, string>>
}

/** `keySwitch` is the property that turns keys on. `propertyFlag` is Kafka 4.2's name for `--property`. */
function defineConsole(command: Command, configFlag: string, propertyFlag: string, keySwitch: string): void {
  const parser = assignments([keySwitch, 'key.separator'])
  command
    .requiredOption('--topic <topic>', 'the topic')
    .option('--property <name=value>', `${keySwitch} or key.separator (repeatable)`, parser)
    .option(`${propertyFlag} <name=value>`, 'same as --property', parser)
  addAlias(command, `${configFlag} <file>`, 'commandConfig', 'same as --command-config')
}

/** `options` are flags of the `odradek` command. True is a flag without a value, and undefined omits the flag. */
function recordsAction(command: Command, verb: string, keySwitch: string, options: Record<string, string | true | undefined>): ToolAction {
  const { topic, property, readerProperty, formatterProperty } = command.opts<ConsoleFlags>()
  const properties = { ...property, ...readerProperty, ...formatterProperty }
  const { bootstrapServer, commandConfig } = connectionOf(command)
  const all = {
    'bootstrap-server': bootstrapServer,
    'command-config': commandConfig,
    'key-separator': properties[keySwitch]?.toLowerCase() === 'true' ? (properties['key.separator'] ?? '\t') : undefined,
    ...options,
  }
  const flags = Object.entries<string | true | undefined>(all).flatMap(([name, value]) =>
    value === undefined ? [] : [value === true ? `--${name}` : `--${name}=${value}`],
  )
  return { kind: 'records', topic, odradekArguments: [verb, ...flags, '--', topic] }
}

function defineProducer(command: Command): () => ToolAction {
  defineConsole(command, '--producer.config', '--reader-property', 'parse.key')
  addAlias(command, '--broker-list <host:port,…>', 'bootstrapServer', 'same as --bootstrap-server')
  command.addOption(new Option('--compression-codec [codec]', 'none, gzip, snappy, lz4 or zstd').preset('gzip'))
  return () =>
    recordsAction(command, 'produce', 'parse.key', { compression: command.opts<{ compressionCodec?: string }>().compressionCodec })
}

interface ConsumerFlags {
  readonly group?: string
  readonly fromBeginning?: boolean
  readonly offset?: string
  readonly partition?: string
  readonly maxMessages?: string
  readonly timeoutMs?: string
  readonly isolationLevel: string
}

function defineConsumer(command: Command): () => ToolAction {
  defineConsole(command, '--consumer.config', '--formatter-property', 'print.key')
  command
    .addOption(new Option('--group <id>', 'consumer group to join').conflicts('partition'))
    .option('--from-beginning', 'start at the earliest offset')
    .option('--partition <number>', 'read only this partition')
    .addOption(new Option('--offset <offset>', 'a number, earliest or latest; needs --partition').conflicts('fromBeginning'))
    .option('--max-messages <count>', 'exit after this many records')
    .option('--timeout-ms <ms>', 'exit if no record arrives for this long')
    .option('--isolation-level <level>', 'read_committed or read_uncommitted', 'read_uncommitted')
  return () => {
    const flags = command.opts<ConsumerFlags>()
    const { offset = flags.fromBeginning === true ? 'earliest' : 'latest' } = flags
    if (!/^(?:\d+|earliest|latest)$/.test(offset)) command.error('error: --offset must be a number, earliest or latest')
    if (flags.offset !== undefined && flags.partition === undefined) command.error('error: --offset needs --partition')
    return recordsAction(command, 'consume', 'print.key', {
      from: offset.replace('earliest', 'start').replace('latest', 'end'),
      group: flags.group,
      partition: flags.partition,
      'max-records': flags.maxMessages === '-1' ? undefined : flags.maxMessages,
      'idle-timeout': flags.timeoutMs,
      'isolation-level': flags.isolationLevel,
    })
  }
}
