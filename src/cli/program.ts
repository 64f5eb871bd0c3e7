import { Command, InvalidArgumentError, Option } from 'commander'
import type { DeclaredTopic } from '../admin/resources/declared.ts'
import { version } from '../base/version.ts'
import { serverBrokersMax } from '../config/primitives.ts'
import { perDirectory } from '../config/server-brokers.ts'
import { withoutUnit } from '../config/value-units.ts'
import { exitCodes } from '../node/exit-codes.ts'
import { clusterCommand } from './cluster/command.ts'
import { addClusterCommands, runOn } from './cluster/commands.ts'
import { processTerminal } from './cluster/terminal.ts'
import { addDeployCommand } from './deploy/apply/command.ts'
import { addInitCommand, addInstallCommand } from './deploy/commands.ts'
import { addRecoverDirectoryCommand } from './deploy/recover/command.ts'
import { addUninstallCommand } from './deploy/uninstall/command.ts'
import type { LayoutOptions } from './dev/layout.ts'
import type { FromZooKeeperFlags, MigrateFlags } from './migrate-command.ts'
import { integerParser, listOption, parseDeclaredTopics } from './option-parsers.ts'
import type { FormatFlags } from './storage-command.ts'
import { useBriefHelp } from './brief-help.ts'
import { allowLossOption } from './cluster/command.ts'

/**
 * Declares every command. Actions import their code lazily, so `odradek --help` does not load the broker.
 * `mainPath` is the script with which `odradek dev` starts its nodes.
 */
export function createProgram(mainPath: string): Command {
  const program = new Command('odradek')
    .description('A highly available message broker that implements the Apache Kafka protocol.')
    .version(version)
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : exitCodes.usage))
  addDevCommand(program, mainPath)
  const deploy = addDeployCommand(program, processTerminal)
  addInitCommand(deploy, mainPath, repeated('--set <name=value>', 'set a configuration property on every node (repeatable)'))
  addUninstallCommand(deploy)
  addServerCommand(program)
  addClusterCommands(program, processTerminal)
  addRecoverDirectoryCommand(program)
  addInstallCommand(program, mainPath, async (file) =>
    (await import('./server-command.ts')).runServer({ file, fromEnv: false, overrides: [] }, undefined),
  )
  addStorageCommands(program)
  addMigrateCommands(program)
  useBriefHelp(program)
  return program
}

function oneOrThree(text: string): number {
  if (text !== '1' && text !== '3') throw new InvalidArgumentError('Expected 1 or 3.')
  return Number(text)
}

function collect(text: string, before: readonly string[]): readonly string[] {
  const [, name, value = ''] = /^([\w.]+)=(.*)$/s.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('Expected name=value.')
  return [...before, `${name}=${withoutUnit(name, value)}`]
}

function repeated(flags: string, description: string): Option {
  return new Option(flags, description).argParser(collect).default([], 'none')
}

function addDevCommand(program: Command, mainPath: string): void {
  program
    .command('dev')
    .description('run a local cluster for development, one process per node')
    .option('--nodes <n>', 'number of nodes; each is both broker and controller', integerParser(1, 9), 3)
    .option('--port <port>', 'port of the first node; the other nodes use the following ports', integerParser(1, 64_000), 9092)
    .option(
      '--http-port <port>',
      'HTTP port of the first node, for metrics and health checks; 0 for free ports (default: 9644, or free ports if it is taken)',
      integerParser(0, 65_000),
    )
    .option(
      '--host [name]',
      "accept clients from containers and other machines, and advertise this name (default: the machine's IP address)",
    )
    .option(
      '--schema-registry-port <port>',
      'port of the schema registry; 0 for a free port (default: 8081, or a free port if it is taken)',
      integerParser(0, 65_535),
    )
    .option('--no-schema-registry', 'do not serve a schema registry')
    .option('--data <directory>', 'data directory', './data')
    .option('--memory', 'keep the data in a temporary directory (in /dev/shm, if it exists) and delete it on exit', false)
    .option('--fresh', 'delete the data of an earlier run before starting; asks first if it has records', false)
    .addOption(allowLossOption('with --fresh, let only these topics lose records'))
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--secure', 'use SASL_SSL and an authorizer, with generated certificates and a SCRAM user, and write client settings', false)
    .option('--tiered', 'enable tiered storage, with a store in the data directory; it stays enabled until --fresh', false)
    .addOption(
      new Option(
        '--with-zookeeper [servers]',
        'start a ZooKeeper ensemble of 1 or 3 servers (default: 3) and use it instead of KRaft',
      ).argParser(oneOrThree),
    )
    .option(
      '--zookeeper-home <directory>',
      'ZooKeeper installation for --with-zookeeper (default: ZOOKEEPER_HOME, then the usual package locations)',
    )
    .option('--zookeeper <host:port,…/chroot>', 'use an existing ZooKeeper ensemble instead of KRaft')
    .addOption(
      listOption(
        '-f, --resources <path>',
        'apply a YAML or JSON file of topics, queues and users, or a directory of them, at start (repeatable)',
      ),
    )
    .option('--topic <name[:partitions]>', 'create a topic at start, or add its missing partitions (repeatable)', parseDeclaredTopics)
    .addOption(repeated('--set <name=value>', 'set a Kafka configuration property on every node (repeatable)'))
    .action(async (options: DevFlags) => {
      const { withZookeeper, topic = [], resources: files = [], yes = false, allowLoss, ...others } = options
      // A bad file must fail before --fresh deletes data.
      const resources = files.length + topic.length === 0 ? null : await (await import('./dev/resources.ts')).readDevResources(files, topic)
      if (options.fresh && !options.memory) {
        const status = await (await import('./dev/fresh-start.ts')).confirmFreshStart(processTerminal, options.data, { yes, allowLoss })
        if (status !== exitCodes.ok) return processTerminal.exit(status)
      }
      const { runDev } = await import('./dev/dev-command.ts')
      const servers = withZookeeper === true ? 3 : withZookeeper
      await runDev({ ...others, ...(servers === undefined ? {} : { withZookeeper: servers }) }, resources, mainPath)
    })
}

interface DevFlags extends Omit<LayoutOptions, 'withZookeeper'> {
  readonly resources?: readonly string[]
  readonly topic?: readonly DeclaredTopic[]
  readonly withZookeeper?: number | true
  readonly yes?: boolean
  readonly allowLoss?: readonly string[]
}

function addServerCommand(program: Command): void {
  program
    .command('server')
    .description('run one node from a server.properties file or KAFKA_* environment variables')
    .argument('[server.properties]', "configuration file, with Kafka's property names")
    .option(
      '--from-env',
      'apply KAFKA_* variables over the file, and format empty directories with CLUSTER_ID (implied without a file)',
      false,
    )
    .addOption(repeated('--override <name=value>', 'override a property of the file or the environment (repeatable)'))
    .option(
      '--brokers <n>',
      'run this many broker processes, to use more cores, or "per-directory" for one on each entry of log.dirs (default: odradek.server.brokers, or 1)',
      (text) => (text === perDirectory ? text : integerParser(1, serverBrokersMax)(text)),
    )
    .action(
      async (
        file: string | undefined,
        options: { readonly fromEnv: boolean; readonly override: readonly string[]; readonly brokers?: number | typeof perDirectory },
      ) => {
        const { runServer } = await import('./server-command.ts')
        await runServer({ file, fromEnv: options.fromEnv, overrides: options.override }, options.brokers)
      },
    )
}

function addStorageCommands(program: Command): void {
  const storage = program.command('storage').description('format and inspect log directories')

  storage
    .command('random-uuid')
    .description('print a new cluster id')
    .action(async () => {
      const { randomUuid } = await import('./storage-command.ts')
      randomUuid()
    })

  addFormatCommand(storage)

  storage
    .command('dump')
    .description('print the records of segment files as JSON lines, which "produce -i json" reads (offline)')
    .argument('<file...>', '.log files of a partition')
    .action((files: string[], _flags: unknown, command: Command) =>
      runOn(processTerminal)(command, async (context) => (await import('./cluster/storage-dump.ts')).dump(context, files)),
    )

  storage
    .command('version-mapping')
    .description("show Kafka's default feature levels for a release")
    .option('-r, --release-version <version>', 'a release, such as 4.4 (default: the latest)')
    .action(async (options: { readonly releaseVersion?: string }) => {
      const { printVersionMapping } = await import('./storage-command.ts')
      printVersionMapping(options.releaseVersion)
    })

  storage
    .command('feature-dependencies')
    .description('show the feature levels that a feature level requires')
    .addOption(listOption('-f, --feature <name=level>', 'the feature level to look up (repeatable)').makeOptionMandatory())
    .action(async (options: { readonly feature: readonly string[] }) => {
      const { printFeatureDependencies } = await import('./storage-command.ts')
      printFeatureDependencies(options.feature)
    })

  storage
    .command('downgrade')
    .description('lower the initial feature levels of a node that is formatted but has never run')
    .requiredOption('-c, --config <server.properties>', "the node's configuration file")
    .addOption(listOption('-f, --feature <name=level>', 'the new level of a feature (repeatable)').makeOptionMandatory())
    .action(async (options: { readonly config: string; readonly feature: readonly string[] }) => {
      const { downgrade } = await import('./storage-command.ts')
      downgrade(options.config, options.feature)
    })

  storage
    .command('replay-journal')
    .description('complete the logs of a node that stopped uncleanly, so that Kafka or an earlier release can open them (offline)')
    .argument('[directory...]', 'log directories, instead of --config')
    .option('-c, --config <server.properties>', "the node's configuration file")
    .addOption(allowLossOption('journal:records lets the node start although its journal is missing or cannot be replayed'))
    .action(
      async (
        directories: readonly string[],
        options: { readonly config?: string; readonly allowLoss?: readonly string[] | undefined },
        command: Command,
      ) => {
        if ((options.config === undefined) === (directories.length === 0)) command.error('error: name either log directories or --config')
        const { replayJournal } = await import('./storage-command.ts')
        await replayJournal(options.config, directories, options.allowLoss)
      },
    )

  storage
    .command('info')
    .description("show the cluster, node and directory ids of a node's log directories")
    .requiredOption('-c, --config <server.properties>', "the node's configuration file")
    .action(async (options: { readonly config: string }) => {
      const { info } = await import('./storage-command.ts')
      info(options.config)
    })
}

function addFormatCommand(storage: Command): void {
  const formatCommand = storage
    .command('format')
    .description("format a node's log directories before its first start")
    .requiredOption('-t, --cluster-id <id>', 'cluster id; must be the same on all nodes')
    .requiredOption('-c, --config <server.properties>', "the node's configuration file")
    .option('-g, --ignore-formatted', 'skip directories that are already formatted', false)
    .option('-r, --release-version <version>', 'release that sets the initial metadata.version, such as 4.4 (default: the latest)')
    .addOption(
      listOption('-f, --feature <name=level>', "initial level of a feature, instead of the release's default (repeatable)").default(
        [],
        'none',
      ),
    )
    .option('-s, --standalone', 'make this controller the only voter of a new dynamic quorum', false)
    .option(
      '-I, --initial-controllers <id@host:port:directory-id,…>',
      'the voters of a new dynamic quorum; must be the same on all of them',
    )
    .option('-N, --no-initial-controllers', 'format a node that joins an existing dynamic quorum')
    .addOption(
      listOption(
        '-S, --add-scram <credential>',
        "initial SCRAM credential, as 'SCRAM-SHA-256=[name=alice,password=secret]'; other keys: iterations, salt, saltedpassword (repeatable)",
      ).default([], 'none'),
    )
    .action(async (options: FormatFlags) => {
      const { format } = await import('./storage-command.ts')
      format(options)
    })

  // Commander stores --initial-controllers and --no-initial-controllers in one value, so its own conflict check cannot distinguish them.
  const quorumFlags = new Set<string>()
  for (const flag of ['standalone', 'initial-controllers', 'no-initial-controllers']) {
    formatCommand.on(`option:${flag}`, () => {
      if (quorumFlags.add(`--${flag}`).size > 1) formatCommand.error(`error: ${[...quorumFlags].join(' cannot be used with ')}`)
    })
  }
}

function addMigrateCommands(program: Command): void {
  const migrate = program
    .command('migrate')
    .description('check a Kafka cluster before a migration, or migrate a stopped cluster between ZooKeeper and KRaft')

  clusterCommand(migrate, 'check', 'list what would block or change if Odradek replaced the nodes of a running Kafka cluster (read-only)')
    .option('--controller-config <file>', 'client properties file for dedicated controllers (default: that of --command-config)')
    .action((flags: { readonly controllerConfig?: string }, command: Command) =>
      runOn(processTerminal)(command, async (context) =>
        (await import('./cluster/migrate-check-action.ts')).migrateCheck(context, flags.controllerConfig),
      ),
    )

  function migration(name: string, description: string): Command {
    return migrate
      .command(name)
      .description(description)
      .requiredOption('-c, --config <server.properties>', "the node's KRaft configuration file")
      .requiredOption('-z, --zookeeper <host:port,…/chroot>', 'the ZooKeeper ensemble, in the format of zookeeper.connect')
      .option('--digest-file <file>', 'file containing user:password, for znodes with digest ACLs')
      .option('--check', 'dry run: report the planned migration and any obstacles without changing anything', false)
  }

  migration('from-zookeeper', 'migrate this node from ZooKeeper mode (Odradek or Apache Kafka 3.x) to KRaft')
    .option('--accept-unenforced', 'proceed even though the cluster has ACLs and the new configuration has no authorizer', false)
    .action(async (options: FromZooKeeperFlags) => {
      const { migrateFromZooKeeper } = await import('./migrate-command.ts')
      await migrateFromZooKeeper(options)
    })

  migration('to-zookeeper', 'migrate this node from KRaft to ZooKeeper mode; run it on all nodes at the same time')
    .option('--set-acl', 'protect the new znodes with ACLs for the user of the JAAS Client section', false)
    .action(async (options: MigrateFlags) => {
      const { migrateToZooKeeper } = await import('./migrate-command.ts')
      await migrateToZooKeeper(options)
    })
}
