// @tier integration, full
// @always upgrades
// Upgrades secured releases of the released chart on a real API server with RBAC. The test takes the place of the scheduler and the kubelets.
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isOldRelease } from '../../../dist/admin/old-releases.js'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { without } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { releasedChart, render, securedValues } from './charts.mjs'
import { startControlPlane } from './control-plane.mjs'
import { runAsAccount, withSecretsJob } from './secrets-job.mjs'
import { usualValues } from './usual-values.mjs'

const skip = without('kubernetes', 'helm') || needsHosts()
/** The first chart lacks the most values, so the integration tier renders it beside the newest. */
const versions = runsAllVariants ? ['0.5.0', '0.6.0', '0.7.0', '0.8.0'] : ['0.5.0', '0.8.0']
const zoneLabel = 'topology.kubernetes.io/zone'

for (const version of versions)
  void test(
    `the chart renders with only ${version}'s defaults, as under --reuse-values, and keeps the immutable fields`,
    { skip: without('helm') || withoutHistory(releases[version]) },
    () => {
      const [oldChart, newChart] = [releasedChart(releases[version]), temporaryDirectory('chart')]
      cpSync(chartDirectory, newChart, { recursive: true })
      cpSync(join(oldChart, 'values.yaml'), join(newChart, 'values.yaml'))
      const [before, after] = [oldChart, newChart].map((chart) => {
        const { metadata, spec } = render(securedValues, { chart }).find((it) => it.kind === 'StatefulSet')
        return [metadata.name, spec.selector, spec.serviceName, spec.podManagementPolicy, spec.volumeClaimTemplates]
      })
      assert.deepEqual(after, before)
    },
  )

for (const version of runsAllVariants ? versions : [])
  void test(`a secured release of the ${version} chart`, { skip: skip || withoutHistory(releases[version]) }, async (t) => {
    const apiServerFlags = { 'authorization-mode': 'RBAC', 'feature-gates': 'PodTopologyLabelsAdmission=true' }
    const controlPlane = await startControlPlane(t, { apiServerFlags })
    const { kubectl, helm } = controlPlane
    const oldChart = releasedChart(releases[version])

    const get = async (namespace, ...what) => JSON.parse(await kubectl(['get', ...what, '-n', namespace, '-o', 'json']))
    const list = async (namespace, kinds) => (await get(namespace, kinds, '-l', 'app.kubernetes.io/name=odradek')).items
    const eventually = (what, probe) => until(what, probe, { timeoutMs: 90_000, everyMs: 500 })
    const upgrade = (namespace, flag, values, ...flags) =>
      withSecretsJob(controlPlane, namespace, helm(['upgrade', 'odradek', chartDirectory, '-n', namespace, flag, ...flags], values))
    const awaitPods = (namespace, count) => eventually(`${count} pods exist`, async () => (await list(namespace, 'pods')).length === count)
    const needsStop = isOldRelease(version)

    /** The identity and content of each object, and the settings that tie a node to its volume and its peers. */
    async function stateOf(namespace, kinds = 'secrets,configmaps,pvc,services,statefulsets') {
      const entries = (await list(namespace, kinds)).map(({ kind, metadata, data, spec }) => {
        const env = spec?.template?.spec.containers[0].env.filter((it) =>
          /^(CLUSTER_ID|DOMAIN|.*_(DIRS|VOTERS|LISTENERS|USERS))$/.test(it.name),
        )
        return [`${kind}/${metadata.name}`, { uid: metadata.uid, deletedAt: metadata.deletionTimestamp, data, env }]
      })
      return Object.fromEntries(entries)
    }
    async function assertKept(namespace, before) {
      const after = await stateOf(namespace)
      for (const [name, state] of Object.entries(before)) assert.deepEqual({ name, ...after[name] }, { name, ...state })
    }

    for (const { namespace, flag, values } of [
      { namespace: 'same', flag: '--values=-', values: securedValues },
      { namespace: 'reused', flag: '--reuse-values' },
    ]) {
      await t.test(`keeps its CA, passwords and volumes in an upgrade with ${flag}`, async () => {
        const install = ['install', 'odradek', oldChart, '-n', namespace, '--create-namespace', '--values=-']
        await withSecretsJob(controlPlane, namespace, helm(install, securedValues))
        await awaitPods(namespace, 3)
        const [before, pods] = [await stateOf(namespace), await stateOf(namespace, 'pods')]
        for (const name of [
          'Secret/odradek-ca',
          'ConfigMap/odradek-ca',
          'Secret/odradek-user-admin',
          'PersistentVolumeClaim/data-odradek-2',
        ])
          assert.ok(name in before, name)

        if (needsStop) {
          await assert.rejects(upgrade(namespace, flag, values), /a release before 0.8.0.*stopped=true/)
          await upgrade(namespace, flag, values, '--set=stopped=true')
          await awaitPods(namespace, 0)
          await upgrade(namespace, flag, values, '--set=stopped=false')
          await awaitPods(namespace, 3)
          return assertKept(namespace, before)
        }
        await upgrade(namespace, flag, values)
        await eventually(
          'the controller has seen the update',
          async () => (await get(namespace, 'sts/odradek')).status.observedGeneration > 1,
        )
        await assertKept(namespace, before)
        // Only the guard replaces pods, and it does not run here.
        assert.deepEqual(await stateOf(namespace, 'pods'), pods)
      })
    }

    if (!needsStop)
      await t.test('keeps them in a rollback', async () => {
        const before = await stateOf('reused', 'secrets,pvc,statefulsets')
        await withSecretsJob(controlPlane, 'reused', helm(['rollback', 'odradek', '1', '-n', 'reused']))
        await assertKept('reused', before)
      })

    await t.test("takes the newer values, and a replaced pod finds its node's zone in both ways", async () => {
      const before = await stateOf('same')
      await upgrade('same', '--values=-', usualValues)
      await assertKept('same', before)
      await kubectl(['delete', 'pod', 'odradek-0', '-n', 'same'])
      await eventually('the pod is replaced', async () => (await list('same', 'pods')).length === 3)
      await kubectl(['create', '-f', '-'], { apiVersion: 'v1', kind: 'Node', metadata: { name: 'host', labels: { [zoneLabel]: 'east' } } })
      const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'odradek-0' }, target: { kind: 'Node', name: 'host' } }
      await kubectl(['create', '--raw', '/api/v1/namespaces/same/pods/odradek-0/binding', '-f', '-'], binding)

      const { metadata, spec } = await get('same', 'pod/odradek-0')
      assert.equal(spec.volumes.find((it) => it.name === 'data').persistentVolumeClaim.claimName, 'data-odradek-0')
      const [, label] = spec.containers[0].env.find((it) => it.name === 'RACK').valueFrom.fieldRef.fieldPath.split("'")
      assert.equal(metadata.labels[label], 'east', JSON.stringify(metadata.labels))

      const args = ['kubernetes', 'rack', '--node', spec.nodeName, '--label', label, '--cache', join(temporaryDirectory('volume'), 'rack')]
      const rackAs = (account) => runAsAccount(controlPlane, 'same', account, args)
      assert.match((await rackAs('default')).stderr, /status 403.*rack.readNodes=false/)
      assert.deepEqual(await rackAs(spec.serviceAccountName), { status: 0, stdout: 'east\n', stderr: '' })
      assert.equal((await rackAs('default')).stdout, 'east\n')
    })
  })
