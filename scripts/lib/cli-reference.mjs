// The sections of docs/reference/cli.md: each command's help, without the rows that the page lists once.
import { Command, Help } from 'commander'

const helpWidth = 80
const defaultHelp = new Help()

/** Two options are the same if their rows in the help are. @param {import('commander').Option} option */
const rowOf = (option) => [option.helpGroupHeading, defaultHelp.optionTerm(option), defaultHelp.optionDescription(option)].join('\n')

/** @param {Command} command */
const subcommandsOf = (command) => defaultHelp.visibleCommands(command).filter((it) => it.name() !== 'help')

/** Commander's own `--help` is not among a command's `options`. @param {Command} command */
const optionsOf = (command) => command.options.filter((it) => !it.hidden)

/** The help as the program prints it, with any text that follows the options. @param {Command} command */
function helpOf(command) {
  let help = ''
  command.configureOutput({ writeOut: (it) => void (help += it), getOutHelpWidth: () => helpWidth }).outputHelp()
  return help.trimEnd()
}

/** @param {string} text */
const fenced = (text) => `\`\`\`\n${text}\n\`\`\`\n`

/**
 * The section of a command, followed by those of its subcommands.
 * @param {Command} command @param {string[]} words @param {import('commander').Option[]} common @returns {string[]}
 */
function sectionsOf(command, words, common) {
  const commonRows = new Set(common.map(rowOf))
  const options = optionsOf(command)
  const own = options.filter((it) => !commonRows.has(rowOf(it)))
  const takesCommon = own.length < options.length
  const missing = common.find(({ long }) => !options.some((it) => it.long === long))
  if (takesCommon && missing !== undefined) throw new Error(`${words.join(' ')} takes some cluster options, but not ${missing.long}`)

  command.configureHelp({ visibleOptions: () => own, visibleCommands: subcommandsOf })
  const other = own.some((it) => it.helpGroupHeading === common[0].helpGroupHeading) ? 'other ' : ''
  const note = takesCommon ? `\nAlso takes the ${other}[cluster options](#cluster-options).\n` : ''
  return [
    `${words.length > 2 ? '###' : '##'} ${words.join(' ')}\n\n${fenced(helpOf(command))}${note}`,
    ...subcommandsOf(command).flatMap((it) => sectionsOf(it, [...words, it.name()], common)),
  ]
}

/**
 * Changes the help settings of `program`'s commands.
 * @param {Command} program @param {(parent: Command, name: string, description: string) => Command} clusterCommand
 */
export function commandSections(program, clusterCommand) {
  const sample = clusterCommand(new Command(), 'sample', '').helpOption(false)
  const rows = helpOf(sample).replace(/^[^]*?\n(?= {2}-)/, '')
  return [
    `## Cluster options

A command takes these options if its section says so. If the section lists an option of the same name, that row applies instead.

${fenced(rows)}`,
    `## ${program.name()}

Every command takes \`-h\` or \`--help\`, and each one with subcommands has \`help [command]\`.

${fenced(helpOf(program))}`,
    ...subcommandsOf(program).flatMap((it) => sectionsOf(it, [program.name(), it.name()], sample.options)),
  ]
}
