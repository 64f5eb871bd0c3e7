// Declares `odradek apply -f` and `odradek export`.
import { type Command, Option } from 'commander'
import { listOption } from '../option-parsers.ts'
import { allowLossOption, clusterCommand, dryRunOption, maybeUseClientConfig, type Run, yesOption } from './command.ts'
import type { Context } from './context.ts'
import type { ApplyInput } from './resource-actions.ts'

const actions = () => import('./resource-actions.ts')

export function addApplyCommand(program: Command, run: Run): void {
  const description = 'make the topics, queues, users, ACLs, quotas and settings match a file; safe to repeat. For the hosts, use "deploy"'
  const files = 'YAML or JSON files, or directories of them, as one plan (repeatable); - for standard input'
  clusterCommand(program, 'apply', description)
    .addOption(listOption('-f, --file <paths...>', files).makeOptionMandatory())
    .addOption(new Option('--check', 'only check the files, without a cluster or passwords').conflicts(['dryRun', 'exitCode']))
    .option('--cluster <directory>', 'connect with the client configuration in this directory of "odradek deploy init"')
    .option('--reset-passwords', 'also set the passwords that cannot be compared with the present ones')
    .addOption(new Option('--skip-passwords', 'do not read, compare or set passwords').conflicts('resetPasswords'))
    .addOption(allowLossOption('let these topics and queues lose records; a refusal prints the names'))
    .option('--allow-downtime', 'apply settings although they stop writes with acks=all')
    .addOption(dryRunOption())
    .option('--exit-code', 'with --dry-run, exit with status 2 if the cluster differs from the file')
    .addOption(yesOption())
    .action(({ check = false }: { check?: boolean }, command: Command) => {
      if (check) return runCheck(command, run)
      maybeUseClientConfig(command)
      return runApply(command, run)
    })
}

/** The files are read only once, because one of them can be standard input. */
function runApply(command: Command, run: Run): Promise<void> {
  let input: Promise<ApplyInput> | undefined
  const read = (context: Context) => (input ??= actions().then((it) => it.readInput(context, command.opts())))
  return run(command, async (context) => (await actions()).applyFile(context, command.opts(), await read(context)), read)
}

/** A CI job may set the connection's variables for all of its steps, and have the files that they name only in some. */
function runCheck(command: Command, run: Run): Promise<void> {
  for (const key of ['commandConfig', 'ssh']) command.setOptionValue(key, undefined)
  return run(command, async (context) => (await import('./resource-files.ts')).checkFiles(context, command.opts()))
}

export function addExportCommand(program: Command, run: Run): void {
  const description = 'print the topics, queues, users, ACLs, quotas and cluster-wide settings as a file for "apply -f", without passwords'
  clusterCommand(program, 'export', description, ['yaml', 'json']).action((_flags: unknown, command: Command) =>
    run(command, async (context) => (await import('./resource-export.ts')).printExport(context)),
  )
}
