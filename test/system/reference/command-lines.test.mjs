// Every `odradek` command line in the manual and the READMEs must parse with the real command definitions. No action runs.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { withSharedOptionsLast } from '../../../dist/cli/cluster/command.js'
import { createProgram } from '../../../dist/cli/program.js'
import { root } from '../../rig/peers.mjs'

const codePattern = /^ *```\w*\n(?<fenced>[^]*?)^ *```|^ {4,}(?<indented>.+)|`(?<inline>[^`]+)`/gm
/** The program at the start of a shell command, and its arguments up to the next operator or comment. */
const commandPattern =
  /(?:^|[|&;({$]|\s--)\s*(?:\w+=\S+ |npx |nohup )*(?:odradek|node dist\/app\/main\.js) ((?:"[^"]*"|'[^']*'|[^|&;)<>#\n])+)/gm
/** `npm start` runs `odradek dev`, which takes only options. An example's own `npm start` takes an address. */
const npmStartPattern = /npm start -- (?=-)/g
const placeholderPattern = /<\w[\w ]*>|\b(?:ID|N|OFFSET)\b/g
const describesOlderReleases = /^CHANGELOG\.md$|cluster-\d[\d.]+.README\.md$/
const incompleteCodes = ['help', 'missingArgument', 'optionMissingArgument', 'missingMandatoryOptionValue'].map((it) => `commander.${it}`)

/** A command in a sentence, or one that ends with an ellipsis, may omit its required arguments. @param {string} markdown */
function commandLinesOf(markdown) {
  return [...markdown.replaceAll('\\\n', '').matchAll(codePattern)].flatMap(({ groups: { fenced, indented, inline } }) => {
    const code = (fenced ?? indented ?? inline.replaceAll('\n', ' ').replaceAll('\\|', '|'))
      .replaceAll(npmStartPattern, 'odradek dev ')
      .replaceAll(placeholderPattern, '1')
    return Array.from(code.matchAll(commandPattern), ([, text]) => ({
      text: text.trim().replace(/ …$/, ''),
      mayBeIncomplete: inline !== undefined || text.endsWith(' …'),
    }))
  })
}

/** @param {import('commander').Command} command */
function disableActions(command) {
  command.exitOverride().configureOutput({ writeOut() {}, writeErr() {} })
  if (command.commands.length === 0) command.action(() => {})
  for (const subcommand of command.commands) disableActions(subcommand)
  return command
}

/** @param {string} markdown */
function errorsOf(markdown) {
  return commandLinesOf(markdown).flatMap(({ text, mayBeIncomplete }) => {
    const words = text.match(/(?:"[^"]*"|'[^']*'|\S)+/g).map((word) => word.replaceAll(/(["'])(.*?)\1/g, '$2'))
    try {
      const program = disableActions(createProgram('unused'))
      program.parse(withSharedOptionsLast(words), { from: 'user' })
      return []
    } catch (error) {
      const isAccepted = error.exitCode === 0 || (mayBeIncomplete && incompleteCodes.includes(error.code))
      return isAccepted ? [] : [`odradek ${text}: ${error.message}`]
    }
  })
}

test('every command line in the manual and the READMEs parses', () => {
  const nested = ['docs', 'examples', 'deploy', 'bench', 'src', 'test'].flatMap((directory) =>
    readdirSync(join(root, directory), { recursive: true }).map((name) => join(directory, name)),
  )
  const pages = [...readdirSync(root), ...nested]
    .filter((path) => path.endsWith('.md') && !path.includes('node_modules') && !describesOlderReleases.test(path))
    .map((path) => ({ path, markdown: readFileSync(join(root, path), 'utf8') }))
  assert.ok(pages.flatMap(({ markdown }) => commandLinesOf(markdown)).length > 200, 'the command lines were not found')
  assert.deepEqual(
    pages.flatMap(({ path, markdown }) => errorsOf(markdown).map((error) => `${path}: ${error}`)),
    [],
  )
})

test('a wrong command line is reported wherever it stands', () => {
  assert.match(errorsOf('Run `odradek topic\nremove`.').join(), /unknown command 'remove'/)
  assert.match(errorsOf('    echo a | npx odradek produce').join(), /missing required argument/)
  assert.match(errorsOf('```sh\nodradek health && odradek node drain 1 \\\n  --all\n```').join(), /unknown option '--all'/)
  assert.match(errorsOf('    npm start -- --nodes 0   # none').join(), /argument '0' is invalid/)
})
