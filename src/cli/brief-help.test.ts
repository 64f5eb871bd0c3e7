import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from 'commander'
import { createProgram } from './program.ts'

function linesOf(typed: string): string[] {
  let output = ''
  const write = (text: string): void => void (output += text)
  const capture = (command: Command): Command => {
    command.commands.forEach(capture)
    return command.exitOverride().configureOutput({ writeOut: write, writeErr: write, getOutHelpWidth: () => 80 })
  }
  assert.throws(() => capture(createProgram('main.js')).parse(typed.split(' '), { from: 'user' }), { name: 'CommanderError' })
  return output.trimEnd().split('\n')
}

test('a typo gets its suggestion and one line of help', () => {
  for (const [typed, meant, path] of [
    ['qeueu list', 'queue', 'odradek'],
    ['topic lsit', 'list', 'odradek topic'],
    ['topic delete t --dryrun', '--dry-run', 'odradek topic delete'],
  ] as const)
    assert.deepEqual(linesOf(typed).slice(1), [`(Did you mean ${meant}?)`, `Run "${path} --help" for usage.`])
})

test('the help has every command in a group, on one line', () => {
  const lines = linesOf('--help')
  assert.deepEqual(
    lines.filter((it) => it.endsWith(':')),
    ['Options:', 'Develop:', 'Deploy:', 'Operate:', 'Control access:', 'Protect data:', 'Help:'],
  )
  assert.deepEqual(
    lines.filter((it) => it.startsWith('   ')),
    [],
  )
})

test('recover and restore name the command that restores a backup', () => {
  for (const name of ['recover', 'recover directory', 'tiering restore'])
    assert.match(linesOf(`${name} --help`).join(' '), /"backup restore"/)
})

test('produce has an example, and config get is config describe', () => {
  assert.ok(linesOf('produce --help').includes('  echo hello | odradek produce greetings'))
  assert.deepEqual(linesOf('config get --help'), linesOf('config describe --help'))
})
