// @tier integration
// Every way to start Odradek gives a real Node 20 the same sentence, and no error about something that it lacks.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { root, without } from '../../rig/peers.mjs'
import { unsupportedNode } from '../../rig/platforms.mjs'

const skip = without('micromamba')
const sentence = /^Odradek needs Node 26\.15 or newer, but this is Node 20\.\d+\.\d+\.\n$/
const run = (...args) => spawnSync(unsupportedNode(), args, { cwd: root, encoding: 'utf8' })

for (const { name, args, exitCode } of [
  { name: 'the command', args: ['dist/app/odradek.cjs', 'server'], exitCode: 64 },
  { name: 'npm start', args: ['scripts/start.mjs'], exitCode: 1 },
  { name: 'npm test', args: ['scripts/test.mjs'], exitCode: 1 },
  { name: 'npm run build', args: ['scripts/prepare.mjs'], exitCode: 1 },
]) {
  test(`${name} prints one sentence`, { skip }, () => {
    const { status, stdout, stderr } = run(...args)
    assert.match(stderr, sentence)
    assert.deepEqual([status, stdout], [exitCode, ''])
  })
}

for (const [library, name] of [
  ['odradek', 'startNode'],
  ['odradek', 'connectAdmin'],
  ['odradek/client', 'connect'],
  ['odradek/testing', 'startCluster'],
  ['odradek/kafkajs', 'safeProducer'],
]) {
  test(`${name}() of ${library} fails with that sentence`, { skip }, () => {
    for (const load of [`import('${library}')`, `Promise.resolve(require('${library}'))`]) {
      const { stdout, stderr } = run('--eval', `${load}.then((it) => it.${name}({})).catch((error) => console.log(error.message))`)
      assert.match(stdout + stderr, sentence)
    }
  })
}
