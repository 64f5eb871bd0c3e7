// Parses the common flags of Kafka's tools. An unknown flag is refused, because ignoring it would change the command's meaning.
import { Command, InvalidArgumentError, Option } from 'commander'
import type { Millis } from '../../base/units.ts'
import { settingOf } from '../../client/arguments/values.ts'
import type { ConfigChange } from '../../network/client/configs.ts'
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

export interface ConfigsAction {
  readonly kind: 'configs'
  readonly topic: string
  /** Null for `--describe`. */
  readonly changes: readonly ConfigChange[] | null
}

export type ToolAction =
  | ConfigsAction
  | { readonly kind: 'topics'; readonly verb: TopicVerb; readonly flags: TopicsFlags }
  | { readonly kind: 'cluster-id' | 'api-versions' | 'groups' | 'quorum-status' }
  | { readonly kind: 'ready'; readonly brokers: number; readonly timeoutMs: Millis }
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
  ['kafka-configs', { replacement: 'config', define: defineConfigs }],
  ['kafka-consumer-groups', { replacement: 'group', define: defineGroups }],
  ['kafka-metadata-quorum', { replacement: 'cluster quorum', define: defineQuorum }],
  ['cub', { replacement: 'health', define: defineCub }],
  ['kafka-acls', { replacement: 'acl' }],
  ['kafka-features', { replacement: 'cluster feature' }],
  ['kafka-get-offsets', { replacement: 'topic describe' }],
  ['kafka-leader-election', { replacement: 'cluster leader' }],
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
    .addOption(new Option('-z, --zookeeper <connect>').hideHelp())
    .on('option:zookeeper', () => command.error('error: --zookeeper (-z) is not supported, so write --bootstrap-server HOST:9092 instead'))
  const read = tool.define(command)
  command.parse(args, { from: 'user' })
  const action = read()
  const { bootstrapServer, commandConfig } = connectionOf(command)
  try {
    const timeout = action.kind === 'ready' ? action.timeoutMs : timeoutMs
    const flags = { bootstrapServer: parseEndpoints(bootstrapServer), output: 'table', timeout }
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

function positiveInteger(text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text)) throw new InvalidArgumentError('Expected an integer from 1 to 999999.')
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

/** Confluent's `cub kafka-ready BROKERS SECONDS`. */
function defineCub(command: Command): () => ToolAction {
  const onlyKafkaReady = (check: string): string =>
    check === 'kafka-ready'
      ? check
      : command.error("error: only kafka-ready is supported, so wait for other services with 'until nc -z HOST PORT; do sleep 1; done'")
  command
    .argument('<check>', 'only kafka-ready is supported', onlyKafkaReady)
    .argument('<brokers>', 'number of brokers to wait for', positiveInteger)
    .argument('<seconds>', 'how long to wait', positiveInteger)
  addAlias(command, '-c, --config <file>', 'commandConfig', 'same as --command-config')
  // Other checks take more arguments, and Commander would report their count instead of the check.
  command.allowExcessArguments()
  return () => {
    const [, brokers, seconds, excess] = command.args
    if (excess !== undefined) command.error('error: kafka-ready takes only the number of brokers and the seconds')
    return { kind: 'ready', brokers: Number(brokers), timeoutMs: Number(seconds) * 1000 }
  }
}

function defineGroups(command: Command): () => ToolAction {
  command.option('--list', 'list consumer groups (required)')
  return () => (command.getOptionValue('list') === true ? { kind: 'groups' } : command.error('error: only --list is supported'))
}

function defineQuorum(command: Command): () => ToolAction {
  command.argument('<action>', 'only describe is supported').option('--status', 'summarize the quorum (required)')
  addAlias(command, '--bootstrap-controller <host:port,…>', 'bootstrapServer', 'controllers to connect to, instead of brokers')
  return () =>
    command.args[0] === 'describe' && command.getOptionValue('status') === true
      ? { kind: 'quorum-status' }
      : command.error('error: only describe --status is supported')
}

interface ConfigsFlags {
  readonly alter?: boolean
  readonly describe?: boolean
  readonly topic?: string
  readonly entityType?: string
  readonly entityName?: string
  readonly addConfig?: Readonly<Record<string, string>>
  readonly deleteConfig?: readonly string[]
}

function defineConfigs(command: Command): () => ToolAction {
  const onlyTopics = (type: string): string =>
    type === 'topics'
      ? type
      : command.error("error: only --entity-type topics is supported, so use 'odradek config', 'odradek user' or 'odradek quota'")
  // A comma inside brackets belongs to the value, as in cleanup.policy=[compact,delete].
  const addSettings = (text: string, before: Readonly<Record<string, string>> = {}) =>
    text.split(/,(?![^[]*\])/).reduce((all, it) => assignments()(it, all), before)
  const addNames = (text: string, before: readonly string[] = []) => [...before, ...text.split(',')]
  command
    .option('--alter', 'change the configuration of a topic')
    .addOption(new Option('--describe', 'show the properties that are set on a topic').conflicts(['alter', 'addConfig', 'deleteConfig']))
    .addOption(new Option('--topic <topic>', 'the topic').conflicts('entityName'))
    .option('--entity-type <type>', 'only topics is supported', onlyTopics)
    .option('--entity-name <topic>', 'the topic; needs --entity-type')
    .option('--add-config <name=value,…>', 'properties to set; a list goes in brackets', addSettings)
    .option('--delete-config <name,…>', 'properties to delete', addNames)
  return () => configsAction(command)
}

function configsAction(command: Command): ConfigsAction {
  const { alter, describe, entityType, entityName, addConfig = {}, deleteConfig = [], ...flags } = command.opts<ConfigsFlags>()
  const topic = flags.topic ?? (entityType === undefined ? undefined : entityName)
  if (topic === undefined) return command.error('error: pass --entity-type topics --entity-name TOPIC')
  if (describe === true) return { kind: 'configs', topic, changes: null }
  const changes: ConfigChange[] = [
    ...Object.entries(addConfig).map(([name, value]) => settingOf(name.trim(), value.trim().replace(/^\[(.*)\]$/s, '$1'))),
    ...deleteConfig.map((name) => ({ name: name.trim(), operation: 'delete' }) as const),
  ]
  if (alter !== true || changes.length === 0) command.error('error: pass --describe, or --alter with --add-config or --delete-config')
  return { kind: 'configs', topic, changes }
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
    .option('--isolation-level <level>', 'read_committed or read_uncommitted', 'read_committed')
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
      'null-text': 'null',
    })
  }
}
