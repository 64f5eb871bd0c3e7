import { type Command, Option } from 'commander'
import { perDirectory } from '../../config/server-brokers.ts'
import { childOf } from '../cluster/command.ts'
import { runOn } from '../cluster/commands.ts'
import { processTerminal } from '../cluster/terminal.ts'
import { integerParser } from '../option-parsers.ts'
import { addCertificateOptions, commaList } from './certificate-options.ts'
import { durabilities } from './durability.ts'
import type { InitFlags } from './init.ts'
import type { InstallFlags } from './install.ts'
import { addSignOnOptions } from './sign-on-options.ts'

const port = integerParser(1, 65_535)

export function addInitCommand(deploy: Command, mainPath: string, settings: Option): void {
  const init = deploy
    .command('init')
    .description('write the configuration, certificates and first user of a new cluster, in one folder for each host')
    .requiredOption('--hosts <host,…>', 'names or IP addresses of 1, 3 or 5 hosts; each runs a broker and a controller', commaList)
    .option('--out <directory>', 'the directory to create', './cluster')
    .option('--racks <rack,…>', 'rack or availability zone of each host, in the same order', commaList)
    .option('--port <port>', 'port for clients', port, 9092)
    .option('--controller-port <port>', 'port of the metadata quorum', port, 9093)
    .option('--internal-port <port>', 'port for replication', port, 9094)
    .option('--http-port <port>', 'port for metrics, health checks and the console', port, 9644)
    .addOption(new Option('--schema-registry [port]', 'serve the schema registry').preset('8081').argParser(port))
    .option('--data-dir <directory,…>', 'data directory on the hosts, or one on each disk', '/var/lib/odradek')
    .addOption(
      new Option('--brokers <mode>', 'run one broker for each data directory, so that a hung disk stops only its own replicas').choices([
        perDirectory,
      ]),
    )
    .addOption(
      new Option(
        '--durability <mode>',
        'with fsync, acknowledged records survive a power loss on all hosts; replication is faster; the default is fsync',
      ).choices(durabilities),
    )
    .addOption(settings)
    .option('--archive <file>', "release archive for the hosts (default: this program's release, if it was unpacked from one)")
  addSignOnOptions(init, ['insecure'])
  addCertificateOptions(init)
    .option('--plain-user <name,…>', 'also offer SASL/PLAIN with these users, for librdkafka before 2.6.1, as in older kcat', commaList)
    .addOption(
      new Option('--insecure', 'no TLS, users or ACLs: accept every client').conflicts([
        'caCert',
        'caKey',
        'caKeyPasswordFile',
        'plainUser',
      ]),
    )
    .action((flags: InitFlags, command: Command) =>
      runOn(processTerminal)(command, async ({ terminal }) => (await import('./init.ts')).initPinned(terminal, flags, mainPath)),
    )
}

/** `runServer` runs a node in this process. */
export function addInstallCommand(program: Command, mainPath: string, runServer: (file: string) => Promise<void>): void {
  childOf(program, 'node')
    .command('install')
    .description('install a folder from "deploy init" or "node join" on this host, and start the node; safe to repeat')
    .argument('<folder>', "this host's folder")
    .option('--prefix <directory>', 'install under this directory, without systemd; needs no root')
    .option('--user <name>', 'service user; it is created if it is missing (default: odradek, or the current user with --prefix)')
    .option('--program <file>', 'the executable that the systemd unit starts (default: this program)')
    .addOption(new Option('--foreground', 'run the node in this process, without systemd').conflicts(['restart', 'start']))
    .addOption(new Option('--restart', 'restart a running node, as after an upgrade').conflicts(['prefix', 'start']))
    .option('--update-settings', "give an installed node the folder's changed settings, for its next start")
    .option('--force', 'replace the TLS files although the host has a change that this folder lacks')
    .option('--check', 'only check that the folder can be installed here')
    .option('--no-start', 'do not start the node')
    .action(async (folder: string, flags: InstallFlags) => {
      const file = await (await import('./install.ts')).runInstall(processTerminal, folder, flags, mainPath)
      if (file !== null) await runServer(file)
    })
}
