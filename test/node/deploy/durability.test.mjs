// @tier integration, full
// @always upgrades
// "init --durability" and the chart's `durability` follow the same rules. Both leave the default to the broker.
import assert from 'node:assert/strict'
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

const never = '9223372036854775807'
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

for (const { name, interval, skip } of [
  { name: 'init', interval: fromInit, skip: false },
  { name: 'the chart', interval: fromChart, skip: without('helm') },
])
  void test(`${name} sets the flush interval, and refuses one that contradicts the choice`, { skip }, () => {
    assert.deepEqual([interval('fsync'), interval('replication')], ['1', never])
    assert.equal(interval(), undefined)
    assert.deepEqual([interval(undefined, 5), interval('replication', 5), interval('fsync', '1')], ['5', '5', '1'])
    assert.throws(() => interval('fsync', 5), /contradicts/)
    assert.throws(() => interval('replication', 1), /contradicts/)
  })

function runInit(changes) {
  const out = `${temporaryDirectory('durability')}/cluster`
  let printed = ''
  const stream = { write: (text) => (printed += text) }
  init({ stdout: stream, stderr: stream }, { ...flags, set: [], out, ...changes }, `${root}/dist/app/main.js`)
  return { printed }
}

void test('init states the risk of settings that turn the fsyncs off', () => {
  assert.doesNotMatch(runInit({}).printed, /can lose acknowledged records/)
  for (const changes of [{ durability: 'replication' }, { set: [`${key}=5`] }])
    assert.match(runInit(changes).printed, /can lose acknowledged records/)
})

if (runsAllVariants)
  void test('an upgrade without a value keeps replication', { skip: without('kubernetes', 'helm') || needsHosts() }, async (t) => {
    const { kubectl, helm } = await startControlPlane(t)
    const intervals = []
    for (const durability of ['', 'replication', '', '', 'fsync', '']) {
      await helm(['upgrade', '--install', 'odradek', chartDirectory, '-n', 'default', '--values=-'], { ...withoutLogin, durability })
      intervals.push(intervalOf(JSON.parse(await kubectl(['get', 'sts/odradek', '-n', 'default', '-o', 'json']))))
    }
    assert.deepEqual(intervals, [undefined, never, never, never, '1', undefined])
  })

if (runsAllVariants)
  void test(
    'an upgrade of the 0.8.0 chart keeps its replication, also without the value',
    { skip: without('kubernetes', 'helm') || needsHosts() || withoutHistory(releases['0.8.0']) },
    async (t) => {
      const { kubectl, helm } = await startControlPlane(t)
      const oldChart = releasedChart(releases['0.8.0'])
      for (const { namespace, durability, interval } of [
        { namespace: 'chosen', durability: 'replication', interval: never },
        { namespace: 'unset', durability: '', interval: undefined },
      ]) {
        await helm(['install', 'odradek', oldChart, '-n', namespace, '--create-namespace', '--values=-'], { durability })
        await helm(['upgrade', 'odradek', chartDirectory, '-n', namespace, '--values=-'], withoutLogin)
        assert.equal(intervalOf(JSON.parse(await kubectl(['get', 'sts/odradek', '-n', namespace, '-o', 'json']))), interval)
      }
    },
  )

void test('the chart names no replication factor, so that topics grow with its pods', { skip: without('helm') }, () => {
  const factorsOf = (values) => {
    const { env } = render(values).find((it) => it.kind === 'StatefulSet').spec.template.spec.containers[0]
    return env.filter((it) => /REPLICATION_FACTOR|MIN_I/.test(it.name)).map((it) => it.value)
  }
  assert.deepEqual([factorsOf({}), factorsOf({ controllers: 1 })], [[], []])
  assert.deepEqual(factorsOf({ controllers: 1, replicas: 2 }), [])
  assert.deepEqual(factorsOf({ controllers: 1, replicas: 4 }), [])
})

const expectedBrokersOf = (statefulSet) => variableOf(statefulSet, 'KAFKA_ODRADEK_EXPECTED_BROKERS')

void test('the chart announces the pods of a single voter', { skip: without('helm') }, () => {
  const expected = (values) => expectedBrokersOf(render(values).find((it) => it.kind === 'StatefulSet'))
  assert.deepEqual(
    [1, 2, 3, 4].map((replicas) => expected({ controllers: 1, replicas })),
    [undefined, '2', '3', '3'],
  )
  assert.equal(expected({ replicas: 4 }), undefined)
})

if (runsAllVariants)
  void test('more pods do not restart a single voter', { skip: without('kubernetes', 'helm') || needsHosts() }, async (t) => {
    const { kubectl, helm } = await startControlPlane(t)
    const templates = []
    for (const replicas of [2, 3]) {
      const values = { ...withoutLogin, controllers: 1, replicas }
      await helm(['upgrade', '--install', 'odradek', chartDirectory, '-n', 'default', '--values=-'], values)
      const statefulSet = JSON.parse(await kubectl(['get', 'sts/odradek', '-n', 'default', '-o', 'json']))
      assert.equal(expectedBrokersOf(statefulSet), '2')
      templates.push(statefulSet.spec.template)
    }
    assert.deepEqual(templates[1], templates[0])
  })
