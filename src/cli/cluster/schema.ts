import { type Command, Option } from 'commander'
import { integerParser, listOption } from '../option-parsers.ts'
import { clusterCommand, dryRunOption, type Run, yesOption } from './command.ts'
import type { DeleteFlags, ImportFlags, ReadFlags, SettingFlags } from './schema-actions.ts'
import type { FileFlags } from './schema-register.ts'

const actions = () => import('./schema-actions.ts')
const levels = ['BACKWARD', 'BACKWARD_TRANSITIVE', 'FORWARD', 'FORWARD_TRANSITIVE', 'FULL', 'FULL_TRANSITIVE', 'NONE']

function upperCaseChoice(flags: string, description: string, choices: readonly string[]): Option {
  const option = new Option(flags, description).choices(choices)
  const check = option.parseArg?.bind(option)
  return option.argParser((text) => check?.(text.toUpperCase(), ''))
}

export function addSchemaCommands(program: Command, run: Run): void {
  const schema = program.command('schema').description('list, show, register, check and delete schemas')
  const subcommand = (name: string, description: string): Command =>
    clusterCommand(schema, name, description).option(
      '--schema-registry <url>',
      "use this registry (default: that of --command-config, or the cluster's own)",
    )
  const fileCommand = (name: 'register' | 'check', description: string): Command =>
    subcommand(name, description)
      .argument('<subject>', 'name of the subject, usually <topic>-value')
      .argument('<file>', 'an .avsc, .proto or .json file, or - for standard input')
      .addOption(upperCaseChoice('--type <format>', 'format of the file (default: by its name and content)', ['AVRO', 'PROTOBUF', 'JSON']))
      .addOption(
        listOption('--reference <name=subject[@version]>', 'take an import from this subject, not from a file (repeatable)').default(
          [],
          'none',
        ),
      )
      .action((subject: string, file: string, flags: FileFlags, command: Command) =>
        run(command, async (it) => (await import('./schema-register.ts'))[name](it, subject, file, flags)),
      )
  const settingCommand = (name: 'compatibility' | 'mode', noun: string, values: readonly string[]): Command =>
    subcommand(name, `show or change the ${noun}`)
      .argument('[subject]', 'name of the subject (default: the whole registry)')
      .addOption(upperCaseChoice('--set <value>', `the new ${noun}`, values))
      .addOption(new Option('--reset', 'return to the default').conflicts('set'))
      .action((subject: string | undefined, flags: SettingFlags, command: Command) =>
        run(command, async (it) => (await actions()).setting(it, name, subject ?? null, flags)),
      )

  subcommand('list', 'list the subjects with their latest versions, or all versions of one subject')
    .argument('[subject]', 'name of the subject')
    .option('--deleted', 'include soft-deleted subjects and versions')
    .action((subject: string | undefined, flags: ReadFlags, command: Command) =>
      run(command, async (it) => (await actions()).list(it, subject, flags)),
    )

  subcommand('show', 'print a schema')
    .argument('[subject]', 'subject, or subject@version')
    .option('--id <n>', 'the schema with this id', integerParser(0, 2 ** 31 - 1))
    .option('--deleted', 'also find a soft-deleted version')
    .action((subject: string | undefined, flags: ReadFlags, command: Command) =>
      run(command, async (it) => (await actions()).show(it, subject, flags)),
    )

  subcommand('sample', 'print a JSON value that fits a schema, as input for produce')
    .argument('<subject>', 'subject, or subject@version')
    .option('--message <name>', 'Protobuf message (default: the first)')
    .action((subject: string, flags: ReadFlags, command: Command) =>
      run(command, async (it) => (await actions()).sample(it, subject, flags)),
    )

  fileCommand('register', 'add a version to a subject, and register the files that it imports').option(
    '--normalize',
    'ignore differences in order and notation',
  )
  fileCommand('check', 'check that a file is compatible with a subject; exits with 1 if it is not')

  subcommand('delete', 'delete a subject or one version; records stay readable unless --permanent is given')
    .argument('<subject>', 'subject, or subject@version')
    .option('--permanent', 'also delete the schemas behind the ids')
    .option('--if-exists', 'succeed if the subject or version does not exist')
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((subject: string, flags: DeleteFlags, command: Command) =>
      run(command, async (it) => (await actions()).remove(it, subject, flags)),
    )

  settingCommand('compatibility', 'compatibility level', levels)
  settingCommand('mode', 'mode', ['READWRITE', 'READONLY', 'IMPORT']).option('--force', 'allow IMPORT although schemas exist')

  clusterCommand(schema, 'import', "copy another registry into the cluster's own, with the same ids; safe to repeat")
    .requiredOption('--from <url>', 'the other registry; its credentials are the schema.registry.* keys of --command-config')
    .addOption(dryRunOption())
    .action((flags: ImportFlags, command: Command) => run(command, async (it) => (await actions()).importFrom(it, flags)))
}
