// @tier integration, full
// @needs npm-registry
// @alone its virtual machine needs two cores
// A real kubelet runs the chart's pods from the real image. The clients run outside its virtual machine, which only the full tier starts.
// The release has one node and no TLS, because three nodes with TLS saturate the emulated CPUs.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { dist } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { render, withoutLogin } from './charts.mjs'
import { imageArchive, imageName } from './image-builder.mjs'
import { needsKubelet, startKubernetes, zone } from './kubelet.mjs'

const timeout = '20m'
const odradek = `node ${join(dist, 'app/main.js')} -b odradek.default.svc:9092 --timeout ${timeout}`
const resources = { requests: { cpu: '400m', memory: '256Mi' } }
const values = {
  ...withoutLogin,
  image: { repository: imageName, tag: 'latest', pullPolicy: 'Never' },
  controllers: 1,
  // On a busy machine, requests divide the CPU time. With the defaults, the node would starve the other pods.
  resources,
  guard: { resources },
  setupJob: { resources },
  rack: { readNodes: true },
  topics: [{ name: 'orders', partitions: 3 }],
}

void test("the kubelet's values render only pods of the one image that its node has", { skip: without('helm') }, () => {
  const specs = render(values).flatMap((it) => it?.spec?.template?.spec ?? [])
  const containers = specs.flatMap((it) => [...(it.initContainers ?? []), ...it.containers])
  assert.deepEqual(new Set(containers.map((it) => `${it.image} ${it.imagePullPolicy}`)), new Set([`${imageName}:latest Never`]))
})

if (runsAllVariants) void test('the chart on a kubelet', { skip: needsKubelet() }, runChart)

async function runChart(t) {
  const { kubectl, helm, admin } = await startKubernetes(t, { image: imageArchive(), volumes: 1 })
  const written = []

  async function release(changes) {
    const args = ['upgrade', '--install', 'odradek', chartDirectory, '--values=-', '--wait', '--wait-for-jobs', `--timeout=${timeout}`]
    await helm(args, { ...values, ...changes }).catch(async (cause) => {
      const logs = await kubectl(['logs', '--selector=app.kubernetes.io/name', '--prefix', '--tail=30', '--ignore-errors']).catch(String)
      throw new Error(`${await kubectl(['get', 'pods,events'])}\n${logs}`, { cause })
    })
  }

  /** Lines of `key:value`, whose keys spread them over the partitions. */
  function newRecords(count) {
    const numbers = Array.from({ length: count }, (_, at) => written.length + at)
    written.push(...numbers)
    return numbers.map((it) => `${it}:${it}\n`).join('')
  }

  async function assertRecords() {
    await admin.shell.run(`${odradek} consume orders --to-end > records`)
    const read = (await admin.shell.run('sort -n records')).trim().split('\n')
    assert.deepEqual(read.map(Number), written)
  }

  // The installation is no subtest, because nothing else can pass without it.
  await kubectl(['label', 'namespace', 'default', 'pod-security.kubernetes.io/enforce=restricted'])
  await release({})

  await t.test("a client reaches the Service, and uses the Job's topic", async () => {
    await admin.shell.run(`${odradek} produce orders -K :`, newRecords(100))
    await assertRecords()
  })

  await t.test("the broker takes its rack from the node's zone", async () => {
    const [broker] = JSON.parse(await admin.shell.run(`${odradek} node list -o json`))
    assert.equal(broker.rack, zone)
  })

  await t.test('the guard replaces the pod in an upgrade, and the volume keeps the records', async () => {
    await release({ podAnnotations: { revision: 'second' } })
    const { metadata, status } = JSON.parse(await kubectl(['get', 'pod', 'odradek-0', '-o', 'json']))
    const [{ ready, restartCount }] = status.containerStatuses
    assert.deepEqual([metadata.annotations.revision, ready, restartCount], ['second', true, 0])
    await admin.shell.run(`${odradek} produce orders -K :`, newRecords(100))
    await assertRecords()
  })
}
