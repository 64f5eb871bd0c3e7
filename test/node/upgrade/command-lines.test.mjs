// @tier integration
// @always upgrades
// @seconds 10
// Every listed command and flag of 0.8.0 still works, and a line that is no longer accepted never runs as another command.
// The released programs supply the lines and their meanings.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'

const skip = withoutHistory(releases['0.7.0'])
const { createProgram } = await load('cli/program.js')
const { withSharedOptionsLast } = await load('cli/cluster/command.js')
const programOf = async (version) => (await loadReleased(releases[version], 'cli/program.js')).createProgram

/** With all their flags. */
const removedCommands = ['queue timers']
const removedFlags = [
  'apply --allow-any-loss',
  'backup restore --allow-expired',
  'backup restore --keep-expired',
  'deploy rollback --allow-any-loss',
  'deploy run --allow-any-loss',
  'mirror promote --allow-data-loss',
  'queue create --delay',
  'queue create --no-job-delays',
  'storage replay-journal --accept-data-loss',
  'tiering restore --allow-data-loss',
  'tiering restore --allow-expired',
  'tiering restore --keep-expired',
  'topic restore --allow-data-loss',
]

/** @typedef {import('commander').Command} Command */

/** @param {Command} command @returns {[string, Command][]} */
function leavesOf(command, path = []) {
  if (command.commands.length === 0) return [[path.join(' '), command]]
  return command.commands.flatMap((it) => [it.name(), ...it.aliases()].flatMap((name) => leavesOf(it, [...path, name])))
}

/** Returns the command whose action would run, or null if the line is refused. @param {Command} program @param {string[]} words */
function parse(program, words) {
  let reached = null
  const disarm = (command, path) => {
    command.exitOverride().configureOutput({ writeOut() {}, writeErr() {} })
    if (command.commands.length === 0) command.action(() => void (reached = { path: path.join(' '), command }))
    for (const child of command.commands) disarm(child, [...path, child.name()])
  }
  disarm(program, [])
  try {
    program.parse(words, { from: 'user' })
  } catch (error) {
    if (error.name !== 'CommanderError') throw error
  }
  return reached
}

/** A value that the option or argument accepts. */
function sampleFor({ argChoices, parseArg, defaultValue }) {
  const accepts = (text) => {
    try {
      parseArg?.(text, defaultValue)
      return true
    } catch {
      return false
    }
  }
  return (
    argChoices?.at(-1) ?? ['2', '5s', 'h1:9092', 'a=b', '50MB', 'h1', 'start'].find(accepts) ?? assert.fail(`no sample for ${parseArg}`)
  )
}

/** Each way to write the option. @param {import('commander').Option} option @returns {string[][]} */
function spellingsOf(option) {
  const names = [option.long, option.short].filter(Boolean)
  const bare = option.required ? [] : names.map((it) => [it])
  if (!option.required && !option.optional) return bare
  const value = sampleFor(option)
  return [...bare, ...names.flatMap((it) => [[it, value], [it === option.long ? `${it}=${value}` : it + value]])]
}

/** The shortest line of the command. @param {string} path @param {Command} command */
function lineOf(path, command) {
  const operands = command.registeredArguments.map(sampleFor)
  return [...path.split(' '), ...operands, ...command.options.filter((it) => it.mandatory).flatMap((it) => spellingsOf(it)[0])]
}

test('the commands and flags of 0.8.0 exist, except the removed ones', { skip }, async () => {
  const flagsOf = ([path, command]) => command.options.flatMap((it) => [it.short, it.long].filter(Boolean).map((flag) => `${path} ${flag}`))
  const released = leavesOf((await programOf('0.8.0'))('main.js'))
  const current = leavesOf(createProgram('main.js'))
  const [paths, flags] = [new Set(current.map(([path]) => path)), new Set(current.flatMap(flagsOf))]
  const releasedFlags = released.filter(([path]) => paths.has(path)).flatMap(flagsOf)
  assert.ok(releasedFlags.length > 1_000, 'the commands were not found')
  assert.deepEqual(
    released.map(([path]) => path).filter((it) => !paths.has(it)),
    removedCommands,
  )
  assert.deepEqual(
    releasedFlags.filter((it) => !flags.has(it)).sort((a, b) => (a < b ? -1 : 1)),
    removedFlags,
  )
})

test('a line of 0.7.0 is refused, or means the same as in 0.8.0', { skip }, async (t) => {
  const [createOld, createReleased] = [await programOf('0.7.0'), await programOf('0.8.0')]
  const { currentLine } = await loadReleased(releases['0.8.0'], 'cli/released-lines.js')
  const meaningOf = (reached) => reached && { path: reached.path, operands: reached.command.processedArgs, flags: reached.command.opts() }
  const paths = new Set(leavesOf(createProgram('main.js')).map(([path]) => path))
  const lines = leavesOf(createOld('main.js')).flatMap(([path, command]) => {
    const consents = command.options.filter((it) => /^--(?:allow|accept)-(?:data-)?loss$/.test(it.long)).flatMap(spellingsOf)
    if (paths.has(path) && consents.length === 0) return []
    const spellings = command.options.flatMap(spellingsOf)
    // A consent without names could take the next word as its value.
    const pairs = consents.flatMap((consent) => spellings.map((it) => [...consent, ...it]))
    const modes = path === 'apply' ? [[], ['-f', 'a.yaml']] : [[]]
    return modes.flatMap((mode) => [[], ...spellings, ...pairs].map((tail) => [...lineOf(path, command), ...mode, ...tail]))
  })
  let refused = 0
  for (const words of lines) {
    const now = parse(createProgram('main.js'), withSharedOptionsLast(words))
    if (now === null) {
      refused += 1
      continue
    }
    const program = createReleased('main.js')
    assert.deepEqual(meaningOf(now), meaningOf(parse(program, currentLine(program, words))), words.join(' '))
  }
  t.diagnostic(`${refused} of ${lines.length} lines are refused`)
  assert.ok(refused > 400 && refused < lines.length, 'the commands were not found')
})
