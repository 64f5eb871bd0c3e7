// @tier integration, full
// @always upgrades
// The Secrets that the chart of release 0.5.0 rendered, on a real API server that enforces the Job's Role.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { test } from 'node:test'
import { chartDirectory } from '../../../scripts/lib/helm.mjs'
import { root, runOrThrow, without } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { releases, withoutHistory } from '../../rig/released.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { needsHosts } from '../../system/chaos/hosts.mjs'
import { contentOf, render, securedValues } from './charts.mjs'
import { startControlPlane } from './control-plane.mjs'
import { withSecretsJob } from './secrets-job.mjs'

const skip = without('kubernetes', 'helm') || needsHosts() || withoutHistory(releases['0.5.0'])
const selector = '--selector=app.kubernetes.io/name=odradek'

void test('the Job can delete nothing, and read only named Secrets', { skip: without('helm') }, () => {
  const { rules } = render(securedValues).find((it) => it.kind === 'Role' && it.metadata.name === 'odradek-secrets')
  assert.deepEqual(new Set(rules.flatMap((it) => it.verbs)), new Set(['list', 'get', 'patch', 'create']))
  for (const { verbs } of rules.filter((it) => it.resources.includes('secrets') && !it.resourceNames?.length))
    assert.deepEqual(verbs, ['create'])
})

if (runsAllVariants) void test('the Secrets of release 0.5.0', { skip, timeout: 600_000 }, adoptsSecrets)

async function adoptsSecrets(t) {
  const controlPlane = await startControlPlane(t, { apiServerFlags: { 'authorization-mode': 'RBAC' } })
  const { kubectl } = controlPlane
  const oldChart = temporaryDirectory('chart')
  const archive = join(temporaryDirectory('archive'), 'chart.tar')
  runOrThrow('git', ['archive', '-o', archive, `${releases['0.5.0']}:deploy/helm/odradek`], { cwd: root })
  runOrThrow('tar', ['-xf', archive], { cwd: oldChart })
  const stored = async (namespace) => {
    const names = ['secret/odradek-tls', 'secret/odradek-ca', 'secret/odradek-user-admin', 'secret/odradek-user-billing-1', 'cm/odradek-ca']
    const { items } = JSON.parse(await kubectl(['get', ...names, '-n', namespace, '-o', 'json']))
    return items.map(({ kind, metadata, data }) => ({ kind, uid: metadata.uid, data }))
  }

  await t.test('survive an upgrade, a rollback and a new name', async () => {
    const helm = (args, values) => withSecretsJob(controlPlane, 'default', controlPlane.helm(args, values))
    const upgradeWithStop = async (...flags) => {
      for (const stopped of [true, false])
        await helm(['upgrade', 'odradek', chartDirectory, '--reuse-values', `--set=stopped=${stopped}`, ...flags])
    }
    await helm(['install', 'odradek', oldChart, '--values=-'], securedValues)
    const before = await stored('default')
    await upgradeWithStop()
    assert.deepEqual(await stored('default'), before)
    await helm(['rollback', 'odradek', '1'])
    assert.deepEqual(await stored('default'), before)

    await upgradeWithStop('--set=tls.extraNames={new.example.com}')
    const [tls, ...others] = await stored('default')
    assert.deepEqual(others, before.slice(1))
    const certificate = new X509Certificate(contentOf(tls, 'tls-combined.pem'))
    const ca = new X509Certificate(contentOf(before[0], 'ca.crt'))
    assert.ok(certificate.checkHost('new.example.com') && certificate.checkIssued(ca) && certificate.verify(ca.publicKey))
    await helm(['rollback', 'odradek', '1', '--force-conflicts'])
    assert.deepEqual(await stored('default'), before)
  })

  await t.test('survive a prune after the hook, and are marked for Argo CD', async () => {
    const apply = (items, ...flags) => kubectl(['apply', '-n', 'streaming', '-f', '-', ...flags], { apiVersion: 'v1', kind: 'List', items })
    await kubectl(['create', 'namespace', 'streaming'])
    const unused = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'unused', labels: { 'app.kubernetes.io/name': 'odradek' } } }
    await apply([...render(securedValues, { chart: oldChart }), unused])
    const before = await stored('streaming')
    const objects = render(securedValues)
    const hook = objects.filter((it) => it.metadata.name.startsWith('odradek-secrets'))
    await apply(hook)
    const job = `job/${hook.find((it) => it.kind === 'Job').metadata.name}`
    await withSecretsJob(controlPlane, 'streaming', kubectl(['wait', job, '-n', 'streaming', '--for=condition=Complete', '--timeout=3m']))
    const output = await apply(objects, '--prune', selector, '--prune-allowlist=core/v1/Secret', '--prune-allowlist=core/v1/ConfigMap')
    assert.deepEqual(output.match(/\S+ pruned/g), ['secret/unused pruned'])
    assert.deepEqual(await stored('streaming'), before)
    const { items } = JSON.parse(await kubectl(['get', 'secrets', '-n', 'streaming', '-o', 'json']))
    for (const { metadata } of items) assert.match(metadata.annotations['argocd.argoproj.io/sync-options'], /Prune=false/)
  })
}
