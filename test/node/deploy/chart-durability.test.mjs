// @tier integration
// @always upgrades
// Runs the pod of one revision after another on the same volume. The charts are only rendered, as under Argo CD.
import assert from 'node:assert/strict'
import { cpSync, existsSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { releases, releasedMain, withoutHistory } from '../../rig/released.mjs'
import { releasedChart, render } from './charts.mjs'
import { Pods } from './pods.mjs'

const skip = without('helm') || withoutHistory(releases['0.7.0'])
const volumePath = '/var/lib/kafka/data'

/** Returns a function that runs a revision's pod, and resolves with whether its broker is durable. `version` selects an earlier chart. */
function release(t) {
  let volume = ''
  return async ({ version = '', image = version, durability = '' }) => {
    const isReleased = version !== ''
    const objects = render({ controllers: 1, durability }, isReleased ? { chart: releasedChart(releases[version]) } : {})
    const [{ container, start, port }] = await new Pods(t, objects).createNodes()
    if (image !== '') {
      rmSync(container.path('/opt/odradek'))
      symlinkSync(join(releasedMain(releases[image]), '../../..'), container.path('/opt/odradek'))
    }
    if (existsSync(volume)) cpSync(volume, container.path(volumePath), { recursive: true })
    volume = container.path(volumePath)
    await start()
    const command = `odradek config describe --broker 0 log.flush.interval.messages -b 127.0.0.1:${port}`
    const { status, stdout, stderr } = await container.exec(command.split(' '))
    assert.equal(status, 0, stderr)
    assert.equal(await container.stop(), 0, container.output)
    return /^log\.flush\.interval\.messages\s+1\s/m.test(stdout)
  }
}

void test('a new installation is durable, also with the image of 0.8.0, until a value says otherwise', { skip }, async (t) => {
  const isDurable = release(t)
  assert.equal(await isDurable({}), true)
  assert.equal(await isDurable({ image: '0.8.0' }), true)
  assert.equal(await isDurable({ image: '0.8.0', durability: 'replication' }), false)
  assert.equal(await isDurable({ durability: 'replication' }), false)
})

void test('an installation of 0.8.0 is durable, also after a rollback, until a value says otherwise', { skip }, async (t) => {
  const isDurable = release(t)
  assert.equal(await isDurable({ version: '0.8.0' }), true)
  assert.equal(await isDurable({}), true)
  assert.equal(await isDurable({ version: '0.8.0' }), true)
  assert.equal(await isDurable({ durability: 'replication' }), false)
})

void test('an installation of 0.7.0 becomes durable', { skip }, async (t) => {
  const isDurable = release(t)
  assert.equal(await isDurable({ version: '0.7.0' }), false)
  assert.equal(await isDurable({}), true)
})
