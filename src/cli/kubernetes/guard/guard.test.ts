import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HealthState } from '../../../admin/health/cluster-state.ts'
import { type KubernetesApi, KubernetesError } from '../api.ts'
import { Guard } from './guard.ts'

test('a conflict on one stopped pod does not keep the repair from the others', async () => {
  const set = {
    metadata: { generation: 2, annotations: { 'odradek.io/render': 'a' } },
    spec: { replicas: 3 },
    status: { observedGeneration: 2, updateRevision: 'new' },
  }
  const pods = { items: [0, 1, 2].map((id) => ({ metadata: { name: `shop-${id}` }, status: {} })) }
  const deleted: string[] = []
  const api: KubernetesApi = {
    namespace: 'default',
    get: <T>(path: string) => Promise.resolve((path.includes('/statefulsets/') ? set : path.includes('/pods') ? pods : null) as T | null),
    create: (path) => assert.fail(path),
    patch: (path) => assert.fail(path),
    delete(path) {
      if (path.endsWith('shop-1')) return Promise.reject(new KubernetesError(409, 'The pod has changed.'))
      deleted.push(path.replace(/.*\//, ''))
      return Promise.resolve()
    },
  }
  const guard = new Guard(api, { mono: () => 0, wall: () => 0 }, 'shop', 'a')
  await assert.rejects(guard.reconcile('No broker responds.'), { status: 409 })
  assert.deepEqual(deleted, ['shop-0', 'shop-2'])
})

/** Three ready pods of the revision "old", and a StatefulSet that asks for "new". Each step takes 5 s. */
function fixture() {
  const set = { metadata: { annotations: { 'odradek.io/render': 'a' } }, spec: { replicas: 3 }, status: { updateRevision: 'new' } }
  const pods = [0, 1, 2].map(() => ({ revision: 'old', createdAt: 0, restartCount: 0, isReady: true }))
  const voters = [0, 1, 2].map((id) => ({ id, isCaughtUp: true, lastCaughtUpAgoMs: 0 }))
  const quorum = { kind: 'kraft', leader: 0, epoch: 1, voters } as const
  const cluster: HealthState = { clusterId: 'c', brokers: [], partitions: [], minIsr: new Map(), quorum }
  const items = () =>
    pods.map(({ revision, createdAt, restartCount, isReady }, id) => ({
      metadata: {
        name: `shop-${id}`,
        creationTimestamp: new Date(createdAt).toISOString(),
        labels: { 'controller-revision-hash': revision },
      },
      status: {
        conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }],
        containerStatuses: [{ name: 'odradek', restartCount }],
      },
    }))
  const writes: unknown[] = []
  const api: KubernetesApi = {
    namespace: 'default',
    get: <T>(path: string) =>
      Promise.resolve((path.includes('/statefulsets/') ? set : path.includes('/pods') ? { items: items() } : (writes.at(-1) ?? null)) as T),
    create: <T>() => Promise.resolve(undefined as T),
    patch: <T>(_path: string, body: unknown) => Promise.resolve(void writes.push(body) as T),
    delete: () => Promise.resolve(),
  }
  let now = 0
  const guard = new Guard(api, { mono: () => now, wall: () => now }, 'shop', 'a')
  async function run(steps = 3): Promise<string> {
    now += 5_000
    const { message } = await guard.reconcile(cluster)
    return steps > 1 ? run(steps - 1) : message
  }
  const change = (id: number, values: Partial<(typeof pods)[number]>) => Object.assign(pods[id] ?? assert.fail(), values)
  return { set, voters, writes, run, change }
}

test('a restart of an updated pod pauses the update, but no repair or rollback', async () => {
  const { set, run, change } = fixture()
  change(0, { restartCount: 7 })
  change(2, { revision: 'new', createdAt: 1_000 })
  assert.equal(await run(), 'Replacing shop-1.')
  change(2, { restartCount: 1 })
  for (const isReady of [false, true]) {
    change(1, { isReady })
    assert.match(await run(), /paused, because shop-2 has restarted.*kubectl delete pod shop-2/)
  }
  for (const updateRevision of ['repaired', 'old']) {
    set.status = { updateRevision }
    assert.equal(await run(), 'Replacing shop-2.')
  }
  change(2, { revision: 'old' })
  assert.equal(await run(), 'All pods are updated and ready.')
})

test('the count of needed pods is written when it changes, and before the chart would reject its age', async () => {
  const { voters, writes, run } = fixture()
  await run(8)
  voters.pop()
  await run(1)
  const count = (minReplicas: string, checkedAt: string) => ({ data: { replicas: '3', minReplicas, checkedAt } })
  assert.deepEqual(writes, [count('3', '5'), count('3', '35'), count('2', '45')])
})

test('the guard of a stopped cluster is ready only when the last pod is gone', async () => {
  const set = { metadata: { annotations: { 'odradek.io/render': 'a' } }, spec: { replicas: 0 }, status: {} }
  const items = [{ metadata: { name: 'shop-1', deletionTimestamp: '2026-01-01' } }]
  const refuse = (path: string) => assert.fail(path)
  const get = <T>(path: string) => Promise.resolve((path.includes('/statefulsets/') ? set : { items }) as T)
  const guard = new Guard(
    { namespace: 'default', get, create: refuse, patch: refuse, delete: refuse },
    { mono: () => 0, wall: () => 0 },
    'shop',
    'a',
  )
  assert.deepEqual(await guard.reconcile(''), { isDone: false, message: 'Waiting for shop-1 to stop.' })
  items.pop()
  assert.equal((await guard.reconcile('')).isDone, true)
})
