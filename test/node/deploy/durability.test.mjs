// @tier integration, full
// @always upgrades
// "init --durability" and the chart's `durability` follow the same rules. The chart leaves its default to the controller.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { describeCluster, init } from '../../../dist/cli/deploy/init.js'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { root, without } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { releasedChart, render, withoutLogin } from './charts.mjs'
import { startControlPlane } from './control-plane.mjs'

const release070 = releases['0.7.0']
const key = 'log.flush.interval.messages'
const variableOf = ({ spec }, name) => spec.template.spec.containers[0].env.find((it) => it.name === name)?.value
const intervalOf = (statefulSet) => variableOf(statefulSet, 'KAFKA_LOG_FLUSH_INTERVAL_MESSAGES')

const flags = { hosts: ['h1'], port: 1, controllerPort: 2, internalPort: 3, httpPort: 4, dataDir: '/data', insecure: true }

function fromInit(durability, interval) {
  return describeCluster({ ...flags, durability, set: interval === undefined ? [] : [`${key}=${interval}`] }, '').settings[key]
}

function fromChart(durability, interval) {
  return intervalOf(render({ durability, config: { [key]: interval } }).find((it) => it.kind === 'StatefulSet'))
}

for (const { name, interval, byDefault, skip } of [
  { name: 'init', interval: fromInit, byDefault: '1', skip: false },
  { name: 'the chart', interval: fromChart, byDefault: undefined, skip: without('helm') },
])
  void test(`${name} sets the flush interval, and refuses one that contradicts the choice`, { skip }, () => {
    assert.deepEqual([interval('fsync'), interval('replication')], ['1', undefined])
    assert.equal(interval(), byDefault)
    assert.deepEqual([interval(undefined, 5), interval('replication', 5), interval('fsync', '1')], ['5', '5', '1'])
    assert.throws(() => interval('fsync', 5), /contradicts/)
    assert.throws(() => interval('replication', 1), /contradicts/)
  })

function runInit(changes) {
  const out = `${temporaryDirectory('durability')}/cluster`
  let printed = ''
  const stream = { write: (text) => (printed += text) }
  init({ stdout: stream, stderr: stream }, { ...flags, set: [], out, ...changes }, `${root}/dist/app/main.js`)
  return { out, printed }
}

void test('plain init makes every host durable, and states the cost and the alternative', () => {
  for (const hosts of [['h1'], ['h1', 'h2', 'h3'], ['h1', 'h2', 'h3', 'h4', 'h5']]) {
    const { out, printed } = runInit({ hosts, insecure: hosts.length === 5 })
    for (const host of hosts) assert.ok(readFileSync(`${out}/${host}/server.properties`, 'utf8').includes(`\n${key}=1\n`), host)
    assert.match(printed, /Durability: fsync[^]*docs\/performance\.md[^]*--durability replication/)
  }
  for (const changes of [{ durability: 'replication' }, { set: [`${key}=5`] }])
    assert.match(runInit(changes).printed, /can lose acknowledged records/)
})

if (runsAllVariants)
  void test('an upgrade without a value keeps the choice', { skip: without('kubernetes', 'helm') || needsHosts() }, async (t) => {
    const { kubectl, helm } = await startControlPlane(t)
    const intervals = []
    for (const durability of ['fsync', '', 'replication', '']) {
      await helm(['upgrade', '--install', 'odradek', chartDirectory, '-n', 'default', '--values=-'], { ...withoutLogin, durability })
      intervals.push(intervalOf(JSON.parse(await kubectl(['get', 'sts/odradek', '-n', 'default', '-o', 'json']))))
    }
    assert.deepEqual(intervals, ['1', '1', undefined, undefined])
  })

if (runsAllVariants)
  void test(
    'an upgrade of the 0.7.0 chart keeps its fsync, and does not take its default for a choice',
    { skip: without('kubernetes', 'helm') || needsHosts() || withoutHistory(release070) },
    async (t) => {
      const { kubectl, helm } = await startControlPlane(t)
      for (const { namespace, durability, interval } of [
        { namespace: 'chosen', durability: 'fsync', interval: '1' },
        { namespace: 'unset', durability: '', interval: undefined },
      ]) {
        await helm(['install', 'odradek', releasedChart(release070), '-n', namespace, '--create-namespace', '--values=-'], {
          ...withoutLogin,
          durability,
        })
        for (const stopped of [true, false])
          await helm(['upgrade', 'odradek', chartDirectory, '-n', namespace, '--values=-'], { ...withoutLogin, durability: '', stopped })
        const statefulSet = JSON.parse(await kubectl(['get', 'sts/odradek', '-n', namespace, '-o', 'json']))
        assert.deepEqual([intervalOf(statefulSet), variableOf(statefulSet, 'KAFKA_ODRADEK_DURABILITY_DEFAULT')], [interval, 'fsync'])
      }
    },
  )
