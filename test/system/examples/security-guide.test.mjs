// @tier integration
// @seconds 20
// Runs the samples of docs/operations/security.md in one shell, with free ports in place of the documented ones.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { dist } from '../../rig/build.mjs'
import { samplesOf } from '../../rig/doc-samples.mjs'
import { onPath } from '../../rig/peers.mjs'
import { consecutivePorts, spawnBound } from '../../rig/processes.mjs'
import { createProject } from './sample-project.mjs'

const guide = 'docs/operations/security.md'
const skip = !onPath('openssl') && 'openssl is not installed'

/** The user reads the record of the client's sample, writes another one, and can do nothing else. */
const checksOfUser = `
echo "$BILLING_PASSWORD" | odradek user create billing --client-file billing.properties --yes
export ODRADEK_COMMAND_CONFIG=billing.properties
echo 'second order' | odradek produce orders
odradek consume orders --group billing --from-beginning --max-records 2
odradek topic create salaries || echo 'denied, as expected'
kill $(jobs -p)
wait`

/** Writes `odradek` into a directory for PATH. */
function installProgram(bin) {
  mkdirSync(bin)
  writeFileSync(join(bin, 'odradek'), `#!/bin/sh\nexec '${process.execPath}' '${join(dist, 'app', 'main.js')}' "$@"\n`, { mode: 0o755 })
}

test('the security guide leads to a secured three-node cluster', { skip, timeout: 240_000 }, async (t) => {
  const cwd = createProject({})
  installProgram(join(cwd, 'bin'))
  const [first] = await consecutivePorts(9)
  writeFileSync(join(cwd, 'resources.yaml'), samplesOf(guide, 'Add a user and ACLs', 'yaml'))
  const client = samplesOf(guide, 'Connect a client').replaceAll(/h(\d):9092/g, (_, node) => `localhost:${first + Number(node) - 1}`)
  writeFileSync(join(cwd, 'client.mjs'), client)
  const setUp = ['Set up a secured cluster', 'Add a user and ACLs'].map((heading) => samplesOf(guide, heading, 'sh'))
  const script = [...setUp, `'${process.execPath}' client.mjs`, checksOfUser]
    .join('\n')
    .replaceAll(/localhost:9([123])9(\d|\$n)/g, (_, listener, node) => `localhost:$((${first + 3 * (listener - 1) - 1} + ${node}))`)
  const env = { ...process.env, PATH: `${join(cwd, 'bin')}:${process.env.PATH}` }
  const stopNodes = "trap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT"
  const shell = spawnBound(['bash', '-ec', `${stopNodes}\n${script}`], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  t.after(() => shell.kill())
  let output = ''
  for (const stream of [shell.stdout, shell.stderr]) stream?.on('data', (bytes) => (output += bytes))
  const [status] = await once(shell, 'close')
  assert.equal(status, 0, output)
  assert.match(output, /^first order\nsecond order$/m)
  assert.doesNotMatch(output, /OPTION_IGNORED/)
  assert.match(output, /TOPIC_AUTHORIZATION_FAILED[^]*^denied, as expected$/m)
  const password = /password="(\w+)/.exec(readFileSync(join(cwd, 'billing.properties'), 'utf8'))[1]
  for (const node of [1, 2, 3]) assert.ok(!readFileSync(join(cwd, `node-${node}.log`), 'utf8').includes(password))
})
