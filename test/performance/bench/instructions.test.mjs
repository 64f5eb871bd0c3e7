// @tier integration, full
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { readCounts } from '../../../bench/instructions/callgrind.mjs'
import { operations } from '../../../bench/instructions/operations.mjs'
import { lastRelease, problemOf } from '../../../bench/instructions/rises.mjs'
import { onPath, root } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

test('a rise of over 3 % needs a reason that names the operation, the last release and a sufficient ratio', () => {
  const accepted = { operation: 'job', since: lastRelease, ratio: 1.1, reason: 'Each job has a deadline.' }
  assert.equal(problemOf('job', 1.03, []), null)
  assert.match(problemOf('job', 1.031, []), /needs 1\.031 times the instructions/)
  assert.equal(problemOf('job', 1.1, [accepted]), null)
  for (const change of [{ operation: 'single' }, { since: '0.1.0' }, { ratio: 1.09 }, { reason: ' ' }])
    assert.notEqual(problemOf('job', 1.1, [{ ...accepted, ...change }]), null, JSON.stringify(change))
})

test('a call counts only in the called function, a clock read is no system call, and the collector counts apart', () => {
  const directory = temporaryDirectory('counts')
  const lines = [
    'events: Ir sysCount sysTime',
    'fn=(1) uv_run',
    '0x10 5',
    'cfn=(2) clock_gettime',
    'calls=2 0x20',
    '0x14 40 2',
    '0x18 7 1',
    'cfn=(3) v8::internal::Heap::CollectGarbage(int)',
    'calls=1 0x30',
    '0x1c 100',
    'fn=(3)',
    '0x30 100',
    'cfn=(4) v8::internal::Heap::CollectGarbage(int)::$_0::operator()() const',
    'calls=1 0x40',
    '0x34 60',
    'fn=(2)',
    '0x20 40 2',
  ]
  writeFileSync(join(directory, 'counts.2-01'), lines.join('\n'))
  const byFunction = new Map(Object.entries({ uv_run: 12, 'v8::internal::Heap::CollectGarbage(int)': 100, clock_gettime: 40 }))
  assert.deepEqual(readCounts(directory, 0, 2), { instructions: 52, collector: 100, systemCalls: 1, clockReads: 2, byFunction })
})

if (runsAllVariants)
  for (const name of Object.keys(operations))
    test(`"${name}" needs no more instructions than in the last release`, { skip: !onPath('valgrind') && 'needs valgrind' }, async (t) => {
      const command = [join(root, 'bench', 'instructions.mjs'), '--only', name]
      const { stdout } = await promisify(execFile)(process.execPath, command).catch((error) => assert.fail(error.stdout + error.stderr))
      t.diagnostic(stdout)
      assert.equal(stdout.match(/\| \d\.\d{3} (\| [\d,.]+ ){4}\|$/gm)?.length, 2, stdout)
    })
