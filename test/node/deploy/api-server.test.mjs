// @tier integration
// The Kubernetes files on a real API server. The test takes the place of the scheduler and the kubelets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { startControlPlane } from './control-plane.mjs'

const skip = without('kubernetes') || needsHosts()
const manifests = fileURLToPath(new URL('../../../deploy/kubernetes', import.meta.url))
const pods = ['odradek-0', 'odradek-1', 'odradek-2']

void test('the Kubernetes files on an API server', { skip }, async (t) => {
  const kubectl = await startControlPlane(t)
  const list = async (...what) => JSON.parse(await kubectl(['get', ...what, '-o', 'json'])).items
  const eventually = (what, probe) => until(what, probe, { timeoutMs: 90_000, everyMs: 500 })
  const post = (pod, action, body) =>
    kubectl(['create', '--raw', `/api/v1/namespaces/default/pods/${pod}/${action}`, '-f', '-'], { ...body, metadata: { name: pod } })
  const setReady = (pod, isReady) => {
    const ip = `192.0.2.${pods.indexOf(pod) + 1}`
    const status = { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] }
    return kubectl(['patch', 'pod', pod, '--subresource=status', '--type=merge', '-p', JSON.stringify({ status })])
  }

  await t.test('they create three pods and claims at the restricted security level', async () => {
    await eventually('the service account exists', async () => (await list('serviceaccounts')).length > 0)
    await kubectl(['label', 'namespace', 'default', 'pod-security.kubernetes.io/enforce=restricted'])
    await kubectl(['apply', '-k', manifests, '--validate=strict'])
    await eventually('all pods exist', async () => (await list('pods')).length === pods.length)
    assert.equal((await list('persistentvolumeclaims')).length, pods.length)
  })

  await t.test('both Services keep their endpoints while no pod is ready, as without a quorum leader', async () => {
    await kubectl(['create', '-f', '-'], { apiVersion: 'v1', kind: 'Node', metadata: { name: 'host' } })
    for (const pod of pods) {
      await post(pod, 'binding', { apiVersion: 'v1', kind: 'Binding', target: { name: 'host' } })
      await setReady(pod, false)
    }
    for (const service of ['odradek', 'odradek-headless']) {
      const endpoints = await eventually(`${service} lists all pods`, async () => {
        const all = (await list('endpointslices', '-l', `kubernetes.io/service-name=${service}`)).flatMap((it) => it.endpoints ?? [])
        return all.length === pods.length && all
      })
      for (const { conditions } of endpoints) assert.equal(conditions.ready, true, service)
    }
  })

  await t.test('only one pod can be evicted at a time', async () => {
    for (const pod of pods) await setReady(pod, true)
    await eventually('the budget allows a disruption', async () => (await list('pdb'))[0].status.disruptionsAllowed === 1)
    const evict = (pod) => post(pod, 'eviction', { apiVersion: 'policy/v1', kind: 'Eviction' })
    await evict(pods[0])
    await assert.rejects(evict(pods[1]), /disruption budget/)
  })
})
