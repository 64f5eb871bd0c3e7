// @tier integration
// @seconds 45
// The Kubernetes files and the Helm chart on a real API server. The test takes the place of the scheduler and the kubelets.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { root, runOrThrow, without } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { contentOf, parentChart, securedValues, withoutLogin } from './charts.mjs'
import { startControlPlane } from './control-plane.mjs'
import { withSecretsJob } from './secrets-job.mjs'

const skip = without('kubernetes', 'helm') || needsHosts() || withoutHistory(releases['0.2.0'])
const manifests = fileURLToPath(new URL('../../../deploy/kubernetes/without-login', import.meta.url))
const pods = ['odradek-0', 'odradek-1', 'odradek-2']

void test('the Kubernetes files on an API server', { skip }, async (t) => {
  const controlPlane = await startControlPlane(t)
  const { kubectl, helm } = controlPlane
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

  const createNamespace = (name) =>
    kubectl(['create', '-f', '-'], {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
    })
  const install = (namespace, release, values, chart = chartDirectory, ...flags) =>
    withSecretsJob(controlPlane, namespace, helm(['upgrade', '--install', release, chart, '-n', namespace, '--values=-', ...flags], values))

  await t.test('the files apply over those of the first release that had them, with the same cluster id and data', async () => {
    const old = temporaryDirectory('manifests')
    runOrThrow('git', ['archive', '-o', join(old, 'files.tar'), `${releases['0.2.0']}:deploy/kubernetes`], { cwd: root })
    runOrThrow('tar', ['-xf', 'files.tar'], { cwd: old })
    await createNamespace('plain')
    const apply = async (directory) => {
      const { items } = JSON.parse(await kubectl(['apply', '-n', 'plain', '-k', directory, '-o', 'json']))
      const [{ env, volumeMounts }] = items.find((it) => it.kind === 'StatefulSet').spec.template.spec.containers
      const kept = env.filter((it) => /^(CLUSTER_ID|DOMAIN|KAFKA_LOG_DIRS|.*_VOTERS|.*_LISTENERS)$/.test(it.name))
      return {
        uids: new Set(items.filter((it) => it.metadata.name !== 'odradek-guard').map((it) => it.metadata.uid)),
        kept: new Set(kept),
        volumeMounts,
      }
    }
    const before = await apply(old)
    assert.deepEqual(await apply(manifests), before)
  })

  await t.test('two releases of the chart and two aliases share a namespace', async () => {
    await createNamespace('charts')
    await install('charts', 'secure', securedValues)
    const external = { enabled: true, type: 'NodePort', allowAnonymous: true, addresses: ['k.example.com:30001'] }
    const tls = { enabled: true, existingSecret: 'own' }
    await install('charts', 'small', {
      ...withoutLogin,
      controllers: 1,
      external,
      tls,
      antiAffinity: 'preferred',
      nodeSelector: { disk: 'ssd' },
    })
    await install('charts', 'shop', { jobs: { controllers: 1, topics: [{ name: 'mail' }] } }, parentChart(['events', 'jobs']))
    const expected = {
      'secure-odradek': 3,
      'secure-odradek-setup': 1,
      'small-odradek': 1,
      'shop-events': 3,
      'shop-jobs': 1,
      'shop-jobs-setup': 1,
    }
    const created = await eventually('all pods exist', async () => {
      const all = await list('pods', '-n', 'charts', '--field-selector=status.phase=Pending')
      return all.length === 10 && all
    })
    for (const [name, count] of Object.entries(expected))
      assert.equal(created.filter((it) => it.metadata.labels['app.kubernetes.io/name'] === name).length, count, name)
  })

  await t.test('an upgrade keeps the CA and the passwords, and issues a certificate only for new names', async () => {
    const secrets = async () => {
      const all = await list('secrets', '-n', 'charts', '-l', 'app.kubernetes.io/name=secure-odradek')
      return Object.fromEntries(all.map(({ metadata, data }) => [metadata.name, { kind: 'Secret', data }]))
    }
    const before = await secrets()
    assert.equal(Object.keys(before).length, 5)
    await install('charts', 'secure', { ...securedValues, topics: [{ name: 'refunds' }] })
    assert.deepEqual(await secrets(), before)

    const addresses = [...securedValues.external.addresses, 'k3.example.com:30093']
    await install('charts', 'secure', { ...securedValues, replicas: 4, external: { enabled: true, addresses } })
    const after = await secrets()
    const certificate = new X509Certificate(contentOf(after['secure-odradek-tls'], 'tls-combined.pem'))
    assert.ok(certificate.checkHost('k3.example.com'))
    assert.ok(certificate.verify(new X509Certificate(contentOf(before['secure-odradek-ca'], 'tls.crt')).publicKey))
    assert.deepEqual({ ...after, 'secure-odradek-tls': null }, { ...before, 'secure-odradek-tls': null })

    await helm(['uninstall', 'secure', '-n', 'charts'])
    await install('charts', 'secure', { ...securedValues, replicas: 4, external: { enabled: true, addresses } })
    assert.deepEqual(await secrets(), after)
  })

  await t.test('an upgrade that the running cluster would not survive is refused', async () => {
    const tls = { enabled: true, existingSecret: 'own' }
    await assert.rejects(install('charts', 'small', { ...withoutLogin, tls }), /controllers must stay 1/)
    await assert.rejects(install('charts', 'small', { ...withoutLogin, fullnameOverride: 'renamed' }), /Set fullnameOverride=small-odradek/)
    await assert.rejects(install('charts', 'small', { ...withoutLogin, controllers: 1 }), /cannot change tls.enabled/)
    await assert.rejects(install('charts', 'small', { ...withoutLogin, controllers: 1, tls, clusterId: 'A'.repeat(22) }), /Set clusterId=/)
    await kubectl(['delete', 'secret', 'secure-odradek-ca', '-n', 'charts'])
    await assert.rejects(install('charts', 'secure', {}, chartDirectory, '--reuse-values'), /would not trust a new CA/)
  })
})
