import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import type { Command } from 'commander'
import { withSharedOptionsLast } from './cluster/command.ts'
import { printCandidates } from './cluster/completion-actions.ts'
import { processTerminal } from './cluster/terminal.ts'
import { createProgram } from './program.ts'

function commandsOf(command: Command, path = 'odradek'): [string, Command][] {
  return [[path, command], ...command.commands.flatMap((it) => commandsOf(it, `${path} ${it.name()}`))]
}

/** Returns the printed text, or the command that would run with its --cluster. */
function outcomeOf(typed: string): string {
  const program = createProgram('main.js')
  let output = ''
  const write = (text: string): void => void (output += text)
  for (const [path, command] of commandsOf(program)) {
    command.exitOverride().configureOutput({ writeOut: write, writeErr: write })
    if (command.commands.length === 0) command.action(() => write(`runs ${path} in ${String(command.getOptionValue('cluster'))}`))
  }
  try {
    program.parse(withSharedOptionsLast(typed.split(' ')), { from: 'user' })
  } catch (error) {
    assert.ok(error instanceof Error && error.name === 'CommanderError')
  }
  return output
}

test("a command with subcommands has no options, which would swallow a subcommand's", () => {
  const parents = commandsOf(createProgram('')).filter(([, it]) => it.commands.length > 0)
  assert.deepEqual(
    parents.flatMap(([path, { options }]) => options.map((it) => `${path} ${it.long}`)),
    ['odradek --version'],
  )
  assert.equal(outcomeOf('deploy rollback --cluster prod --dry-run'), 'runs odradek deploy rollback in prod')
  assert.equal(outcomeOf('-o json deploy --cluster prod'), 'runs odradek deploy run in prod')
})

test('the help lists at most 28 commands', () => {
  const program = createProgram('')
  assert.ok(
    program
      .createHelp()
      .visibleCommands(program)
      .filter((it) => it.name() !== 'help').length <= 28,
  )
})

test('a mistaken line does not reach the hosts', () => {
  for (const [typed, error] of [
    ['deploy rolback --yes', /^error: unknown command 'rolback'. The commands are run, rollback/],
    ['deploy --yes rollback', /^error: 'rollback' must come before the options/],
    ['deploy --rollback', /^error: unknown option '--rollback'/],
    ['deploy --yes --allow-loss', /^error: option '--allow-loss <name,…>' argument missing/],
    ['deploy --allow-loss --dry-run', /Expected names, such as --allow-loss=orders/],
    ['deploy rollback --allow-loss -y', /Expected names, such as --allow-loss=orders/],
    ['apply -f a.yaml --yes --allow-loss -bh1:9092', /Expected names, such as --allow-loss=orders/],
    ['deploy -f a.yaml', /^error: unknown option '-f'/],
    ['apply a.yaml', /^error: required option '-f/],
    ['apply rollback', /^error: /],
    ['apply -yf', /^error: option '-f, --file.* argument missing/],
    ['apply --reset-passwords', /^error: required option '-f/],
    ['apply -b h1:9092', /^error: required option '-f/],
    ['apply --check', /^error: /],
    ['apply -f a.yaml --rollback', /^error: unknown option '--rollback'/],
  ] as const)
    assert.match(outcomeOf(typed), error, typed)
})

test('the completion offers commands, and the options of the default subcommand', async () => {
  const complete = async (...words: string[]) => {
    const log = mock.method(console, 'log', () => {})
    await printCandidates(createProgram(''), words, processTerminal).finally(() => log.mock.restore())
    return log.mock.calls.flatMap((it) => /^(.+)\t/.exec(String(it.arguments[0]))?.[1] ?? [])
  }
  assert.deepEqual(await complete('q'), ['queue', 'quota'])
  assert.deepEqual(await complete('cluster', 'quorum', 's'), ['status'])
  assert.deepEqual(await complete('deploy', 'r'), ['run', 'rollback'])
  assert.deepEqual(await complete('deploy', '--yes', '--ar'), ['--archive'])
})

test('the help of deploy names its default subcommand', () => {
  assert.match(outcomeOf('deploy --help'), /rollback[^]*Without a command[^]*--archive/)
})
