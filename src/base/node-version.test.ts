import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { nodeVersionMin, nodeVersionProblem } from './node-version.ts'

test('versions are compared by their numbers', () => {
  for (const version of ['26.15.0', 'v26.15.1', '26.100.0', '27.0.0', '100.0.0-nightly']) assert.equal(nodeVersionProblem(version), null)
  for (const version of ['26.14.9', '26.2.0', '24.20.0', '8.17.0'])
    assert.equal(nodeVersionProblem(`v${version}`), `Odradek needs Node 26.15 or newer, but this is Node ${version}.`)
})

test('the package requires the same version', () => {
  const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { engines: { node: string } }
  assert.equal(manifest.engines.node, `>=${nodeVersionMin}`)
})
