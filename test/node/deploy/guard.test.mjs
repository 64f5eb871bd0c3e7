// @tier integration, full
// @always upgrades
// @seconds 45
// The chart's guard with its own rights on a real API server. The brokers run as processes, and the test reports the pods' status.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, existsSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { test } from 'node:test'
import { readHealthState } from '../../../dist/admin/health/read-state.js'
import { oldTargetRefusal } from '../../../dist/admin/old-releases.js'
import { version } from '../../../dist/base/version.js'
import { inClusterApi } from '../../../dist/cli/kubernetes/api.js'
import { Guard } from '../../../dist/cli/kubernetes/guard/guard.js'
import { minReadyMs } from '../../../dist/cli/kubernetes/guard/plan.js'
import { plaintext } from '../../../dist/config/plaintext.js'
import { AdminClient } from '../../../dist/network/client/admin-client.js'
import { clientPorts } from '../../../dist/node/system/client-ports.js'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { root, without } from '../../rig/peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../../rig/processes.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { releasedChart, render, withoutLogin } from './charts.mjs'
import { execute } from './containers.mjs'
import { startControlPlane } from './control-plane.mjs'
import { Pods } from './pods.mjs'

const odradek = [process.execPath, join(root, 'dist/app/odradek.cjs')]
const eventually = (what, probe) => until(what, probe, { timeoutMs: 120_000, everyMs: 300 })

/** The variables of the guard's pod. A Unix socket leads into the API server's network namespace. */
async function guardVariables(t, { enter, kubectl, caFile }) {
  const directory = temporaryDirectory('account')
  const path = join(directory, 'api')
  const relay = `net.createServer((it) => stream.pipeline(it, net.connect(6443, '127.0.0.1'), it, () => {})).listen(process.argv[1], console.log)`
  const child = spawnBound([...enter, process.execPath, '-e', relay, path], {})
  t.after(() => child.kill('SIGKILL'))
  const server = createServer((it) => pipeline(it, connect(path), it, () => {})).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await Promise.all([once(child.stdout, 'data'), once(server, 'listening')])
  writeFileSync(join(directory, 'token'), await kubectl(['create', 'token', 'odradek-guard']))
  writeFileSync(join(directory, 'namespace'), 'default')
  copyFileSync(caFile, join(directory, 'ca.crt'))
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  return { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(port), ODRADEK_SERVICE_ACCOUNT_DIR: directory }
}

void test(
  "Argo CD's hook passes a first sync, and refuses a scale-down without a recent count of no replicas",
  { skip: without('helm') },
  async () => {
    const [{ command }] = render({}).find((it) => it.kind === 'Pod').spec.containers
    const run = (...variables) => execute(['env', ...variables, ...command])
    const recent = `checkedAt=${2 ** 32}`
    assert.equal((await run()).status, 0)
    assert.equal((await run('replicas=3', 'minReplicas=3', 'checkedAt=1')).status, 0)
    assert.equal((await run('replicas=4', 'minReplicas=3', recent)).status, 0)
    assert.equal((await run('replicas=4', 'minReplicas=3', 'checkedAt=1')).status, 1)
    const { data } = render({ replicas: 4 }).find((it) => it.kind === 'ConfigMap')
    const applied = Object.entries(data).map((it) => it.join('='))
    assert.match((await run(...applied)).stdout, /has not counted/)
    assert.equal((await run(...applied, 'replicas=3', 'minReplicas=3', 'checkedAt=1')).status, 1)
    assert.equal((await run(...applied, 'replicas=4', 'minReplicas=3', recent)).status, 0)
    const refused = await run('replicas=4', 'minReplicas=4', recent)
    assert.equal(refused.status, 1)
    assert.match(refused.stdout, /node drain 3 --replicas/)
  },
)

void test('the override leaves updates to Kubernetes', { skip: without('helm') }, () => {
  const objects = render({ guard: { enabled: false } })
  assert.equal(objects.find((it) => it.kind === 'StatefulSet').spec.updateStrategy.type, 'RollingUpdate')
  assert.ok(!objects.some((it) => ['Deployment', 'Pod'].includes(it.kind)))
})

void test('the chart refuses the same targets as "deploy", without reading the cluster', { skip: without('helm') }, () => {
  const refusalOf = (version) => oldTargetRefusal(version).replace('its own command', 'its own chart')
  for (const tag of ['0.7.0', 'v0.5.0-arm', '0.7'])
    assert.throws(
      () => render({ image: { tag }, guard: { enabled: false } }),
      (error) => error.message.includes(refusalOf(tag.replace('v', ''))),
    )
  for (const tag of ['0.8.0', '0.10.0', '10.7.0', 'stable']) render({ image: { tag } })
})

void test('a stopped cluster has no pods and no setup Job, and keeps its template', { skip: without('helm') }, () => {
  const [running, stopped] = [false, true].map((it) => render({ topics: [{ name: 'a' }], stopped: it }))
  const [before, after] = [running, stopped].map((objects) => objects.find((it) => it.kind === 'StatefulSet').spec)
  assert.deepEqual(after, { ...before, replicas: 0 })
  assert.deepEqual(
    [running, stopped].map((objects) => objects.some((it) => it.kind === 'Job')),
    [true, false],
  )
})

void test('the guard on an API server', { skip: without('kubernetes', 'helm') || needsHosts() }, async (t) => {
  const plane = await startControlPlane(t, { apiServerFlags: { 'authorization-mode': 'RBAC' } })
  const { kubectl, helm } = plane
  const upgrade = (values, ...flags) =>
    helm(['upgrade', '--install', 'odradek', chartDirectory, '--values=-', ...flags], { ...withoutLogin, replicas: 4, ...values })
  await upgrade({})
  const variables = await guardVariables(t, plane)
  const api = inClusterApi(variables)
  const podsPath = '/api/v1/namespaces/default/pods'
  const statefulSet = () => api.get('/apis/apps/v1/namespaces/default/statefulsets/odradek')
  const uids = () =>
    eventually('the controller has created all pods', async () => {
      const { metadata, spec, status } = await statefulSet()
      const { items } = await api.get(podsPath)
      return status.observedGeneration === metadata.generation && items.length === spec.replicas && items.map((it) => it.metadata.uid)
    })
  let known = await uids()
  /** The pods that were replaced since the last call. */
  const replaced = async () => {
    const before = known
    known = await uids()
    return [...known.keys()].filter((id) => known[id] !== before[id])
  }
  const setReady = (id, isReady = true) => {
    const ready = { type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: '2020-01-01T00:00:00Z' }
    const status = { phase: 'Running', conditions: [ready] }
    return kubectl(['patch', 'pod', `odradek-${id}`, '--subresource=status', '-p', JSON.stringify({ status })])
  }
  let now = 0
  const clock = { mono: () => (now += minReadyMs), wall: Date.now }
  const step = async (cluster) => {
    await uids()
    const { annotations } = (await statefulSet()).metadata
    return (await new Guard(api, clock, 'odradek', annotations['odradek.io/render']).reconcile(cluster)).message
  }
  const config = { 'num.partitions': 6 }

  await t.test('an upgrade while a pod is down replaces that pod and no other', async () => {
    for (const id of known.keys()) await setReady(id, id !== 0)
    await upgrade({ config })
    assert.match((await new Guard(api, clock, 'odradek', 'earlier').reconcile('')).message, /other values/)
    assert.deepEqual(await replaced(), [])
    assert.equal(await step(''), 'Replacing odradek-0.')
    assert.match(await step(''), /Waiting for odradek-0/)
    assert.deepEqual(await replaced(), [0])
    await setReady(0)
  })

  await t.test('a scale-down is refused until the guard has counted, and the guard cannot delete other pods', async () => {
    await assert.rejects(upgrade({ replicas: 3 }), /has not counted/)
    await assert.rejects(api.delete(`${podsPath}/shop-0`, {}), { status: 403 })
    await assert.rejects(api.delete(`${podsPath}/odradek-0`, { preconditions: { resourceVersion: '1' } }), { status: 409 })
  })

  await t.test('an installed typo passes an upgrade', async () => {
    const typo = (value) => ({ config: { ...config, 'log.retention.hour': value } })
    await upgrade({ ...typo(1), uncheckedSettings: ['log.retention.hour'] })
    await upgrade(typo(1))
    await assert.rejects(upgrade(typo(2)), /Did you mean log.retention.hours/)
    await upgrade({ config })
  })

  if (!runsAllVariants) return
  const nodes = await new Pods(t, render({ replicas: 4 })).createNodes()
  await Promise.all(nodes.map((it) => it.start()))
  const bootstrap = ['-b', `127.0.0.1:${nodes[1].port}`]
  const cli = async (...args) => {
    const { status, stdout, stderr } = await execute([...odradek, ...args, ...bootstrap])
    assert.equal(status, 0, stdout + stderr)
  }
  await cli('topic', 'create', 'orders', '--partitions', '4')
  const client = new AdminClient(clientPorts(), {
    bootstrap: [{ host: '127.0.0.1', port: nodes[1].port }],
    security: plaintext,
    timeoutMs: 30_000,
  })
  t.after(() => client.close())
  const liveStep = async () => step(await readHealthState(client))
  /** Repeats while the budget or the brokers lag behind the pods' status. */
  const replaces = async (id) => {
    await eventually('a pod is evicted', async () =>
      (await Promise.all([liveStep(), liveStep()].map((it) => it.catch(String)))).some((it) => it.startsWith('Replacing')),
    )
    assert.deepEqual(await replaced(), [id])
    await setReady(id)
  }

  await t.test('two guards take one pod at a time, and pause when a voter fails during a restart', async () => {
    await kubectl(['rollout', 'restart', 'statefulset/odradek'])
    await replaces(3)
    await nodes[0].container.stop()
    assert.match(await liveStep(), /odradek-2 is not safe to stop/)
    assert.deepEqual(await replaced(), [])
    await nodes[0].start()
    await replaces(2)
    await replaces(1)
  })

  await t.test("the Deployment's command completes the update, and then becomes ready", async (context) => {
    const [{ command }] = JSON.parse(await kubectl(['get', 'deployment', 'odradek-guard', '-o', 'json'])).spec.template.spec.containers
    const file = join(temporaryDirectory('guard'), 'ready')
    const args = command.slice(1).map((it) => it.replace('/tmp/ready', file))
    const child = spawnBound([...odradek, ...args, ...bootstrap], { env: { ...process.env, ...variables } })
    context.after(() => child.kill('SIGKILL'))
    await eventually('pod 0 is replaced', async () => (await replaced()).includes(0))
    assert.ok(!existsSync(file))
    await setReady(0)
    await eventually('the guard is ready', () => existsSync(file))
    child.kill('SIGTERM')
    await once(child, 'exit')
  })

  await t.test('a scale-down is refused or undone until the broker is drained', async () => {
    const scale = (...flags) => kubectl(['scale', 'statefulset/odradek', '--replicas=3', ...flags])
    await liveStep()
    await assert.rejects(upgrade({ config, replicas: 3 }), /Broker 3 still holds replicas.*node drain 3 --replicas.*node remove 3/)
    await scale()
    assert.match(await liveStep(), /back from 3 to 4/)
    assert.deepEqual(await replaced(), [3])
    const guard = { admissionPolicy: true }
    await upgrade({ config, guard })
    await eventually('the policy refuses', async () => /still holds replicas/.test(await scale('--dry-run=server').catch(String)))
    await assert.rejects(kubectl(['patch', 'statefulset/odradek', '-p', '{"spec":{"replicas":3}}']), /still holds replicas/)
    await cli('node', 'drain', '3', '--replicas')
    await liveStep()
    // After `kubectl scale`, Helm no longer owns the field alone.
    await upgrade({ config, guard, replicas: 3 }, '--force-conflicts')
    assert.match(await liveStep(), /All pods are updated/)
    assert.equal((await uids()).length, 3)
  })

  await t.test('the override scales down, and an uninstall waits for nothing', async () => {
    await upgrade({ config, guard: { admissionPolicy: true } })
    await api.patch('/api/v1/namespaces/default/configmaps/odradek-guard', { data: { minReplicas: '4' } })
    await upgrade({ config, replicas: 3, guard: { enabled: false } })
    assert.equal(await kubectl(['get', 'statefulset/odradek', '-o', 'jsonpath={.spec.replicas}']), '3')
    await upgrade({ config })
    await helm(['uninstall', 'odradek'])
    assert.equal(await kubectl(['get', 'statefulsets,deployments', '-o', 'name']), '')
  })
})

void test(
  'a release of the 0.7.0 chart is not rolled, and upgrades with a stop',
  { skip: without('kubernetes', 'helm') || needsHosts() || withoutHistory(releases['0.7.0']) },
  async (t) => {
    const plane = await startControlPlane(t, { apiServerFlags: { 'authorization-mode': 'RBAC' } })
    const { kubectl, helm } = plane
    const upgrade = (chart, values, ...flags) =>
      helm(['upgrade', '--install', 'odradek', chart, '--values=-', ...flags], { ...withoutLogin, ...values })
    const list = async (kind) => JSON.parse(await kubectl(['get', kind, '-l', 'app.kubernetes.io/name=odradek', '-o', 'json'])).items
    const uidsOf = async (kind) => (await list(kind)).map((it) => it.metadata.uid)
    const awaitPods = () => eventually('all pods exist', async () => (await list('pods')).length === 3)
    const oldChart = releasedChart(releases['0.7.0'])
    await upgrade(oldChart, {})
    await awaitPods()
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }
    for (const id of [0, 1, 2]) await kubectl(['patch', 'pod', `odradek-${id}`, '--subresource=status', '-p', JSON.stringify({ status })])
    // Stands for a node that is slow to stop.
    const setFinalizers = (finalizers) =>
      kubectl(['patch', 'pod', 'odradek-1', '--type=merge', '-p', JSON.stringify({ metadata: { finalizers } })])
    await setFinalizers(['odradek.io/test'])
    const [pods, volumes, variables] = [await uidsOf('pods'), await uidsOf('pvc'), await guardVariables(t, plane)]

    // The pods have only their tags to show, so the guard gets an address that refuses connections.
    const [port] = await freePorts(1)
    const startGuard = async () => {
      const [{ command }] = JSON.parse(await kubectl(['get', 'deployment', 'odradek-guard', '-o', 'json'])).spec.template.spec.containers
      const guard = { file: join(temporaryDirectory('guard'), 'ready'), log: '' }
      const args = [...command.slice(1).map((it) => it.replace('/tmp/ready', guard.file)), '-b', `127.0.0.1:${port}`, '--timeout', '500ms']
      const child = spawnBound([...odradek, ...args], { env: { ...process.env, ...variables } })
      t.after(() => child.kill('SIGKILL'))
      child.stderr.on('data', (bytes) => (guard.log += bytes))
      return guard
    }

    const ways = /odradek runs \S+, a release before 0.8.0.*chart of commit cd42720a9.*stopped=true/
    await assert.rejects(upgrade(chartDirectory, {}), ways)
    await upgrade(chartDirectory, { stopped: true }, '--dry-run=server')
    // A single pod has no other node beside it, unless the upgrade adds one.
    const single = ['--namespace=single', '--create-namespace', '--set=controllers=1']
    await upgrade(oldChart, { image: { registry: 'registry:5000', tag: 'v0.7.0@sha256:1' } }, ...single)
    await assert.rejects(upgrade(chartDirectory, { replicas: 2 }, ...single), ways)
    await upgrade(chartDirectory, {}, ...single)

    // Helm now sees no old tag, like Argo CD, which has no lookup. The pods keep their image.
    await upgrade(oldChart, { image: { tag: 'stable' } })
    await upgrade(chartDirectory, {})
    const refusing = await startGuard()
    await eventually('the guard refuses', () => refusing.log.includes('paused'))
    assert.match(refusing.log, /odradek-0, odradek-1, odradek-2 run a release before 0.8.0.*commit cd42720a9.*stopped=true/)
    assert.doesNotMatch(refusing.log, /To update a pod anyway/)
    assert.deepEqual(await uidsOf('pods'), pods)

    await upgrade(chartDirectory, { stopped: true })
    const stopping = await startGuard()
    await eventually('the guard waits for the last pod', () => stopping.log.includes('Waiting for odradek-1 to stop.'))
    assert.ok(!existsSync(stopping.file))
    await setFinalizers(null)
    await eventually('the guard is ready', () => existsSync(stopping.file))
    assert.deepEqual(await list('pods'), [])

    await upgrade(chartDirectory, { stopped: false })
    await awaitPods()
    for (const { spec } of await list('pods')) assert.equal(spec.containers[0].image, `odradek:${version}`)
    assert.deepEqual(await uidsOf('pvc'), volumes)
  },
)
