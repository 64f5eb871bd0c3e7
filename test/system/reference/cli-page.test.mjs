// docs/reference/cli.md lists the shared options once. With them, each section must have exactly the options of the command's help.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createProgram } from '../../../dist/cli/program.js'
import { root } from '../../rig/peers.mjs'

const page = readFileSync(join(root, 'docs/reference/cli.md'), 'utf8').replaceAll('\r\n', '\n')
const sections = new Map(page.split(/^#+ /m).map((text) => [text.slice(0, text.indexOf('\n')), text]))

/** The rows of a help text by option name, without their padding and line breaks. @param {string} help */
function optionRowsOf(help) {
  const rows = (help.match(/^ {2}-.*(?:\n {3,}.*)*/gm) ?? []).map((row) => row.trim().replaceAll(/\s+/g, ' '))
  return Object.fromEntries(rows.map((row) => [/--[\w-]+/.exec(row)[0], row]))
}

/** @param {import('commander').Command} parent @param {string} path @returns {[string, import('commander').Command][]} */
function commandsBelow(parent, path) {
  const listed = parent.createHelp().visibleCommands(parent)
  return listed
    .filter((it) => it.name() !== 'help')
    .flatMap((it) => [[`${path} ${it.name()}`, it], ...commandsBelow(it, `${path} ${it.name()}`)])
}

const clusterOptions = optionRowsOf(sections.get('Cluster options'))
const helpOption = { '--help': optionRowsOf(sections.get('odradek'))['--help'] }

test("a command's section and the shared options add up to its help", () => {
  const commands = commandsBelow(createProgram('unused'), 'odradek')
  assert.ok(commands.length > 100, 'the commands were not found')
  for (const [path, command] of commands) {
    const section = sections.get(path)
    const shared = section.includes('(#cluster-options)') ? clusterOptions : {}
    assert.deepEqual({ ...helpOption, ...shared, ...optionRowsOf(section) }, optionRowsOf(command.helpInformation()), path)
  }
})

test('no cluster command repeats a shared option', () => {
  const shared = Object.values({ ...clusterOptions, ...helpOption })
  assert.equal(shared.length, 6)
  for (const [path, section] of sections) {
    if (!section.includes('(#cluster-options)')) continue
    for (const row of Object.values(optionRowsOf(section))) assert.ok(!shared.includes(row), `${path}: ${row}`)
  }
})
