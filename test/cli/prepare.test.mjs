// How the build script starts npm on each platform.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { npmCommand } from '../../scripts/lib/compile.mjs'

test('npm is started through a shell on Windows, where it is a batch file, and directly elsewhere', () => {
  assert.deepEqual(npmCommand(['ci', '--no-audit'], 'win32'), { command: 'npm ci --no-audit', args: [], shell: true })
  assert.deepEqual(npmCommand(['ci', '--no-audit'], 'linux'), { command: 'npm', args: ['ci', '--no-audit'], shell: false })
})

test('the command for this platform and the one for Windows both run npm', () => {
  for (const { command, args, shell } of [npmCommand(['--version']), npmCommand(['--version'], 'win32')]) {
    assert.match(spawnSync(command, args, { shell, encoding: 'utf8' }).stdout, /^\d+\.\d+\.\d+/)
  }
})
