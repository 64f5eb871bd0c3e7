// Every section of the runbooks has a test in ../runbooks. That test fails unless it runs each command of its section.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { problemKinds } from '../../../dist/admin/health/problem.js'
import { root } from '../../rig/peers.mjs'
import { parseSections, sections } from '../runbooks/sections.mjs'

test('every runbook has a test that must run all its commands', () => {
  const directory = join(root, 'test/system/runbooks')
  const sources = readdirSync(directory).map((name) => (name.endsWith('.test.mjs') ? readFileSync(join(directory, name), 'utf8') : ''))
  const declarations = sources.flatMap((source) => source.split(/^runbook\(/m).slice(1))
  const tested = declarations.filter((it) => !it.includes('variant:')).map((it) => /^\s*'([^']+)'/.exec(it)?.[1])
  assert.deepEqual(new Set(tested), new Set(sections.map((it) => it.heading)))
})

test('commands are found in code blocks, list items, tables and sentences', () => {
  const markdown = [
    '# Title\n\n    odradek health   # why',
    '## Fault\n\nSee `an-event`, and run `odradek cluster quorum\nstatus`.',
    '1. Step:\n\n       rm -f a \\\n         b',
    '| `kafka-dump-log` |',
    '```text\nOutput\n\n    more output\n```',
    '```sh\nodradek node list\n```',
  ].join('\n\n')
  assert.deepEqual(
    parseSections(markdown).map(({ heading, commands }) => [heading, ...commands.map((it) => it.text)]),
    [
      ['Title', 'odradek health'],
      ['Fault', 'rm -f a b', 'odradek node list', 'odradek cluster quorum status', 'kafka-dump-log'],
    ],
  )
})

test('the troubleshooting page has a row for each cause that health can report, and for no other', () => {
  const page = readFileSync(join(root, 'docs/troubleshooting/health.md'), 'utf8')
  assert.deepEqual(new Set(page.match(/(?<=^\| `)[a-z-]+(?=` \|)/gm)), new Set(problemKinds))
})
