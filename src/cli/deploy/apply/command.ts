// Declares `odradek deploy` with `run`, `rollback` and `history`. Every start of the program loads this file.
import { type Command, Option } from 'commander'
import type { Millis } from '../../../base/units.ts'
import { allowLossOption, dryRunOption, outputOption, yesOption } from '../../cluster/command.ts'
import type { Terminal } from '../../cluster/terminal.ts'
import { listOption, parseDuration } from '../../option-parsers.ts'
import { addSignOnOptions } from '../sign-on-options.ts'
import type { ApplyFlags } from './flags.ts'

const nodeTimeoutMsDefault: Millis = 600_000
const requestTimeoutMsMin: Millis = 15_000

const deployHelp = `
Without a command, "odradek deploy [options]" is "odradek deploy run [options]":
  odradek deploy --dry-run
  odradek deploy --set log.retention.hours=720
  odradek deploy --archive odradek-VERSION.tar.gz
Run "odradek deploy run --help" for all options.`

/** A `--timeout` above the default shows that the hosts are slow. The wait for a TLS handshake follows from the result. */
export function requestTimeoutMs({ timeout }: Pick<ApplyFlags, 'timeout'>): Millis {
  return Math.round(requestTimeoutMsMin * Math.max(1, timeout / nodeTimeoutMsDefault))
}

export function addSshOptions(command: Command): Command {
  return command
    .option('--ssh-user <name>', 'user on the hosts: root, or one with sudo without a password (default: as ssh chooses)')
    .addOption(listOption('--ssh-option <name=value>', 'option for ssh, such as Port=2222 (repeatable)'))
}

/** Returns the parent. It has no options, because a parent's option would swallow the same option of a subcommand. */
export function addDeployCommand(program: Command, terminal: Terminal): Command {
  const deploy = program.command('deploy').description('install, change and remove the nodes on hosts, over ssh')
  const subcommand = (name: string, description: string, implied: Pick<ApplyFlags, 'rollback' | 'history'>): Command =>
    deploy
      .command(name, { isDefault: name === 'run' })
      .description(description)
      .option('--cluster <directory>', 'directory that "odradek deploy init" wrote', 'cluster')
      .action(async (given: ApplyFlags & { readonly output: string }) => {
        const flags = { ...given, ...implied }
        const [{ runCommand }, { apply }] = await Promise.all([import('../../cluster/run.ts'), import('./apply.ts')])
        const connection = { ...flags, timeout: requestTimeoutMs(flags) }
        terminal.exit(await runCommand(terminal, connection, (context) => apply(context, flags)))
      })

  const run = subcommand('run', 'the default: make the hosts match the cluster directory, one node at a time; safe to repeat', {})
  addRollOptions(addChangeOptions(run))
  // Commander gives the default subcommand every word that is no subcommand, and would only report too many arguments.
  run.allowExcessArguments().hook('preAction', () => {
    const [word] = run.args
    const names = deploy.commands.map((it) => it.name())
    if (word === undefined) return
    if (names.includes(word)) deploy.error(`error: '${word}' must come before the options`)
    deploy.error(`error: unknown command '${word}'. The commands are ${names.join(', ')}.`)
  })
  deploy.addHelpText('after', deployHelp)
  addRollOptions(subcommand('rollback', 'undo the last change of the release or the settings', { rollback: true }))
  addSshOptions(subcommand('history', 'list the last changes', { history: true }))
    .addOption(outputOption())
    .setOptionValueWithSource('timeout', nodeTimeoutMsDefault, 'default')
  return deploy
}

function addChangeOptions(command: Command): Command {
  const needHosts = ['restart', 'host', 'keepEdits', 'discardEdits', 'exitCode']
  command
    .addOption(listOption('--set <name=value>', 'set a configuration property on every node (repeatable)'))
    .addOption(listOption('--unset <name>', 'remove a configuration property from every node (repeatable)'))
    .option('--archive <file>', 'switch to the release in this archive')
    .addOption(new Option('--save', 'only check and write the cluster directory, for a commit; contact no host').conflicts(needHosts))
  addSignOnOptions(command, ['oidcDisable'])
  return command.option('--oidc-disable', 'turn single sign-on off; the ACLs stay')
}

/** The options of both `run` and `rollback`. */
function addRollOptions(command: Command): void {
  command
    .option('--restart', 'also restart the nodes that are up to date')
    .addOption(listOption('--host <host>', 'change only this host for now (repeatable)'))
    .addOption(
      new Option('--keep-edits', 'copy settings that were edited on a host or in the cluster into the cluster directory').conflicts(
        'discardEdits',
      ),
    )
    .option('--discard-edits', 'overwrite settings that were edited on a host or in the cluster')
    .option('--allow-downtime', 'restart a node although a topic or the quorum has too few replicas to work without it')
    .addOption(allowLossOption('let changed settings delete the records of these topics; a refusal prints the names'))
    .option('--skip-release-check', 'switch the release although the cluster may use something that it lacks')
    .option('--ignore-crashes', 'continue although a node that already has the change has crashed')
    .option('--all-at-once', 'restart the nodes together, without checking that it is safe; for a cluster that is down')
    .addOption(
      new Option('--timeout <duration>', 'time limit for each node to become safe to stop, and to be in sync again')
        .argParser(parseDuration)
        .default(nodeTimeoutMsDefault, '10m'),
    )
  addSshOptions(command)
    .addOption(dryRunOption())
    .option('--exit-code', 'with --dry-run, exit with status 2 if the cluster differs from the directory')
    .addOption(yesOption())
    .addOption(outputOption())
}
