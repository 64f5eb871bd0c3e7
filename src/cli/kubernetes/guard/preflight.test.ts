import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeConfigs } from '../../../admin/propagation.ts'
import { ownSupport } from '../../../admin/release-support.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { describeConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { type KubernetesApi, KubernetesError } from '../api.ts'
import { Guard } from './guard.ts'
import { type Container, newProblems, protectiveSettings } from './pod-settings.ts'
import { Preflight, type Update } from './preflight.ts'

const cluster = { type: 'broker', name: '' } as const

/** Null stands for a value from a Secret. */
function pod(variables: Record<string, string | null> = {}, image = 'odradek:next'): Container {
  const env = Object.entries(variables).map(([name, value]) => ({
    name: `KAFKA_${name}`,
    ...(value === null ? { valueFrom: {} } : { value }),
  }))
  return { name: 'odradek', image, env }
}
const retaining = (hours: number) => pod({ LOG_RETENTION_HOURS: String(hours) })

function fakeApi(objects: Record<string, object> = {}) {
  const status = new Map<string, string>()
  const writes: string[] = []
  const write = (path: string) => Promise.resolve(void writes.push(path))
  const api: KubernetesApi = {
    namespace: 'default',
    get: <T>(path: string) =>
      Promise.resolve((Object.entries(objects).find(([kind]) => path.includes(kind))?.[1] ?? { data: Object.fromEntries(status) }) as T),
    create: write,
    delete: write,
    patch(path, { data }: { data: Record<string, string | null> }) {
      for (const [key, value] of Object.entries(data))
        if (value === null) status.delete(key)
        else status.set(key, value)
      return write(path)
    },
  }
  return { api, status, writes }
}

async function start(nodes = 1, settings: Record<string, string> = {}) {
  const internal = ['offsets.topic', 'share.coordinator.state.topic'].flatMap((it) => [`${it}.num.partitions`, `${it}.replication.factor`])
  const properties = { ...Object.fromEntries(internal.map((it) => [it, '1'])), 'log.retention.check.interval.ms': '1000' }
  const world = new ClusterWorld(nodes, 1, { ...properties, ...settings }, { quorum: 'kraft', controllers: 1 })
  await world.startAll()
  const [admin, kubernetes] = [world.admin(), fakeApi()]
  const notes: string[] = []
  /** Each call is another guard. */
  const run = async (target: Container, outdated: Container[], readyPods: Update['readyPods'] = 'some', allowLoss: string[] = []) => {
    const preflight = new Preflight(kubernetes.api, 'shop', (line) => notes.push(line), allowLoss)
    const obstacles = await world.run(preflight.run(admin, { target, outdated, pods: [], readyPods, isRollback: false }))
    await world.clock.advance(500)
    return obstacles.join()
  }
  const retention = async () =>
    (await world.run(describeConfigs(admin, [cluster])))[0]?.configs.find((it) => it.name === 'log.retention.ms')?.value
  const setRetention = (value: string) =>
    world.run(changeConfigs(admin, { ...cluster, changes: [{ name: 'log.retention.ms', operation: 'set', value }] }))
  return { ...kubernetes, world, admin, notes, run, retention, setRetention }
}

test('a pod that was away during a change of retention returns with its old variables, and keeps the records', async () => {
  const { world, run } = await start(2)
  await createTopic(world, 'orders', 2)
  await world.stop(2)
  await run(retaining(720), [pod()])
  const batch = buildBatch({ timestamp: Math.floor(world.clock.wall()) }, [{ value: Buffer.from('old') }])
  await produceRaw(world, 1, { topic: 'orders', partition: 0 }, batch)
  world.start(2)
  await world.clock.advance(5_000)
  for (const id of [1, 2]) world.node(id).clock.skip(10 * 86_400_000)
  await world.clock.advance(35_000)
  assert.deepEqual(
    [1, 2].map((id) => world.recordsOf(id, 'orders', 0).length),
    [1, 1],
  )
  // A revert shows that the brokers' own value deletes them.
  await run(pod(), [])
  await world.until(() => world.recordsOf(2, 'orders', 0).length === 0, 5_000)
})

test('a shorter retention pauses the update until the values name its loss', async () => {
  const { world, run } = await start(1, { 'log.retention.hours': '720' })
  await createTopic(world, 'orders', 1)
  assert.equal(await run(retaining(1), [retaining(720)]), '')
  const batch = buildBatch({ timestamp: Math.floor(world.clock.wall()) }, [{ value: Buffer.from('kept') }])
  await produceRaw(world, 1, { topic: 'orders', partition: 0 }, batch)
  for (const target of [retaining(1), pod()])
    assert.match(await run(target, [retaining(720)], 'all', ['other']), /1 record will expire.*add "orders" to .*setupJob.allowLoss/)
  assert.equal(await run(retaining(1), [retaining(720)], 'all', ['orders']), '')
  assert.equal(await run(pod({ LOG_RETENTION_HOURS: null }), [retaining(720)]), '')
  assert.equal(await run(retaining(721), [retaining(720)]), '')
})

test("a temporary value follows the target and ends with the update, but an operator's value stays", async () => {
  const { run, retention, setRetention, status, notes } = await start()
  await run(retaining(720), [pod()])
  await run(retaining(-1), [pod(), retaining(720)])
  assert.equal(await retention(), '-1')
  await run(retaining(-1), [])
  assert.deepEqual([await retention(), status.size], [undefined, 0])

  await run(retaining(720), [pod()])
  await setRetention('5000')
  await run(retaining(720), [pod()])
  await run(retaining(720), [])
  assert.deepEqual([await retention(), status.size], ['5000', 0])
  assert.match(notes.join(), /log.retention.ms=5000 overrides the update's 2592000000/)
})

test('a failed check of the image does not leave an absent pod with the shorter retention', async (t) => {
  const { admin, run, retention, notes } = await start()
  t.mock.method(admin, 'toAny', () => Promise.reject(new AdminError('REQUEST_TIMED_OUT', 'No response.')), { times: 1 })
  assert.equal(await run(retaining(720), [pod({}, 'odradek:earlier')]), '')
  assert.match(notes.join(), /cannot check the change of image/)
  assert.equal(await retention(), '2592000000')
})

test('a guard that cannot record a temporary value does not set it', async (t) => {
  const { world, api, run, retention } = await start()
  t.mock.method(api, 'patch', () => Promise.reject(new KubernetesError(503, 'Unavailable.')))
  await assert.rejects(run(retaining(720), [pod()]), { status: 503 })
  await world.clock.advance(500)
  assert.equal(await retention(), undefined)
})

test('a guard without the right to change settings says so, and is done once the pods are replaced by hand', async () => {
  const { world, admin, run, notes } = await start(1, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  const onCluster = { resourceType: 4, resourceName: 'kafka-cluster', resourcePatternType: 3, principal: 'User:*', host: '*' }
  const [allowAll, denyAlterConfigs] = [
    { operation: 2, permissionType: 3 },
    { operation: 11, permissionType: 2 },
  ]
  await world.run(admin.toAny(apis.createAcls, { creations: [allowAll, denyAlterConfigs].map((it) => ({ ...onCluster, ...it })) }))
  assert.equal(await run(retaining(720), [pod()], 'some'), '')
  assert.match(notes.join(), /cannot change the retention/)
  assert.match(await run(retaining(720), [pod()], 'all'), /cannot change the retention/)
  assert.equal(await run(retaining(720), [], 'all'), '')
})

test('an installed typo does not block the rollback of an update that removed it', async () => {
  const { world, admin } = await start()
  const spec = { containers: [pod({ NUM_PARTITION: '6' })] }
  const statefulsets = {
    metadata: { annotations: { 'odradek.io/render': 'a' } },
    spec: { replicas: 2, template: { spec } },
    status: { updateRevision: 'typo' },
  }
  const stepIfCreated = async (creationTimestamp: string) => {
    const status = { conditions: [{ type: 'Ready', status: 'True' }] }
    const items = [
      { metadata: { name: 'shop-0', creationTimestamp, labels: { 'controller-revision-hash': 'typo' } }, spec, status },
      { metadata: { name: 'shop-1', creationTimestamp: '2026-02-01' }, spec: { containers: [pod()] }, status: {} },
    ]
    const { api } = fakeApi({ statefulsets, pods: { items } })
    const guard = new Guard(api, world.clock, 'shop', 'a')
    await world.run(guard.check((update) => new Preflight(api, 'shop', () => {}).run(admin, update)))
    return (await guard.reconcile('')).message
  }
  assert.equal(await stepIfCreated('2026-01-01'), 'Replacing shop-1.')
  // An evicted pod has started with a new typo.
  assert.match(await stepIfCreated('2026-03-01'), /paused. num.partition is not/)
})

test('only a known value that keeps more records is set early', () => {
  const found = (target: Container, old = retaining(2)) => [...protectiveSettings(target, [old])].join()
  assert.equal(found(pod()), 'log.retention.ms,604800000')
  assert.equal(found(pod({ LOG_CLEANUP_POLICY: 'compact' }), pod()), 'log.cleanup.policy,compact')
  assert.equal(found(pod({ LOG_CLEANUP_POLICY: 'compact,delete' }), pod()), '')
  assert.equal(found(retaining(720), retaining(-1)), '')
  assert.equal(found(pod({ LOG_RETENTION_MS: null })), '')
  assert.equal(found({ ...pod(), volumeMounts: [{ mountPath: '/mnt/shared/config' }] }), '')
})

test('a new typo, invalid value or contradiction is a problem, but an old one or a reference is not', () => {
  const found = (variables: Parameters<typeof pod>[0]) => newProblems(pod(variables), [pod({ NUM_PARTITION: '6' })]).join()
  assert.match(found({ LOG_RETENTION_HOUR: '-1' }), /did you mean log.retention.hours\?/)
  assert.match(found({ RETENTION_MS: '-1' }), /the default for all topics is log.retention.ms/)
  assert.match(found({ NUM_PARTITIONS: 'six' }), /Invalid value six/)
  assert.match(found({ REPLICA_LAG_TIME_MAX_MS: '10' }), /must not be greater than replica.lag.time.max.ms/)
  assert.equal(found({ NUM_PARTITION: '6', NUM_PARTITIONS: '${env:N}', SSL_KEYSTORE_FILENAME: 'a', BOOTSTRAP_SERVERS: 'a:1' }), '')
  assert.equal(found({ REMOTE_LOG_STORAGE_SYSTEM_ENABLE: 'true', ODRADEK_REMOTE_STORAGE_URL: null }), '')
})

/** The guard's message for pods with these tags. A pod with the tag `next` is updated, and `down` ones have the status `failing`. */
async function updateFrom(
  { world, admin }: Awaited<ReturnType<typeof start>>,
  tags: readonly string[],
  down: readonly number[] = [],
  failing: object = {},
) {
  const statefulsets = {
    metadata: { annotations: { 'odradek.io/render': 'a' } },
    spec: { replicas: tags.length, template: { spec: { containers: [pod()] } } },
    status: { updateRevision: 'next' },
  }
  const items = tags.map((tag, id) => ({
    metadata: { name: `shop-${id}`, labels: { 'controller-revision-hash': tag } },
    spec: { containers: [pod({}, `registry:5000/odradek:${tag}`)] },
    status: down.includes(id) ? failing : { conditions: [{ type: 'Ready', status: 'True' }] },
  }))
  const { api, writes } = fakeApi({ statefulsets, pods: { items } })
  const guard = new Guard(api, world.clock, 'shop', 'a')
  await world.run(guard.check((update) => new Preflight(api, 'shop', () => {}).run(admin, update)))
  const { message } = await guard.reconcile('')
  if (message.includes('paused')) assert.deepEqual(writes, [])
  return message
}

test('the guard replaces no pod beside one of an old release, except that pod itself', async () => {
  const running = await start()
  const mayContinue = /^Waiting until all pods have been ready/
  // Only broker 1 responds, and it runs this build whatever its tag says.
  assert.match(
    await updateFrom(running, ['0.7.0', '0.7.0', 'v0.6.0@sha256:1']),
    /paused. shop-0, shop-2 run .*chart of commit cd42720a9.*stopped=true/,
  )
  assert.match(await updateFrom(running, ['0.7.0', '0.7.0', '0.7.0'], [2]), /paused. shop-0 runs .*"kubectl delete pod shop-0"/)
  assert.match(await updateFrom(running, ['0.7.0', 'next', 'next']), mayContinue)
  assert.match(await updateFrom(running, ['0.8.0', '0.1.0', '0.10.0']), mayContinue)
  assert.equal(await updateFrom(running, ['0.7.0', '0.8.0', '0.8.0'], [0]), 'Replacing shop-0.')
  assert.match(await updateFrom(running, ['latest', 'latest', '0.8.0']), /paused. The guard cannot read the release of shop-0\./)
  assert.equal(await updateFrom(running, ['latest', 'latest', 'latest'], [2]), 'Replacing shop-2.')
})

test('the guard does not offer to delete a pod beside old ones', async () => {
  const running = await start()
  assert.match(await updateFrom(running, ['0.7.0', '0.7.0', '0.7.0']), /paused. .*#from-an-older-release\.$/)
  assert.match(await updateFrom(running, ['latest', 'latest', '0.8.0']), /paused. .* To update a pod anyway, delete it with kubectl\.$/)
})

test('an old pod that runs counts, although it is not ready', async () => {
  const running = await start()
  for (const started of [false, true]) {
    const unready = { containerStatuses: [{ name: 'odradek', restartCount: 0, started, state: { running: {} } }] }
    assert.match(await updateFrom(running, ['0.8.0', '0.8.0', '0.7.0'], [2], unready), /paused. shop-2 runs a release before 0.8.0/)
  }
})

test('a change of image waits while the cluster uses a key that the image lacks, and an outage does not block a repair', async (t) => {
  const { world, run, setRetention } = await start()
  const newer = pod({}, 'odradek:newer')
  await setRetention('5000')
  assert.equal(await run(pod(), [newer]), '')
  const { keys } = ownSupport
  t.after(() => Object.assign(ownSupport, { keys }))
  Object.assign(ownSupport, { keys: keys.filter((it) => it !== 'log.retention.ms') })
  assert.match(await run(pod(), [newer]), /lacks log.retention.ms/)
  world.kill(1)
  assert.notEqual(await run(pod(), [newer], 'all'), '')
  assert.equal(await run(pod(), [newer], 'some'), '')
})

test('the guard replaces no pod after an obstacle, or if the StatefulSet has changed since the check', async () => {
  const set = {
    metadata: { generation: 2, annotations: { 'odradek.io/render': 'a' } },
    spec: { replicas: 1, template: { spec: { containers: [retaining(0)] } } },
    status: { observedGeneration: 2, updateRevision: 'new' },
  }
  const items = [{ metadata: { name: 'shop-0' }, spec: { containers: [{ name: 'proxy' }, pod()] }, status: {} }]
  const { api, writes } = fakeApi({ statefulsets: set, pods: { items } })
  const guard = new Guard(api, { mono: () => 0, wall: () => 0 }, 'shop', 'a')
  const check = () => guard.check(({ target, outdated }) => Promise.resolve(newProblems(target, outdated)))
  await check()
  assert.match((await guard.reconcile('')).message, /paused. log.retention.hours: is 0/)
  set.spec.template.spec.containers = [retaining(1)]
  await check()
  set.status.observedGeneration = set.metadata.generation = 3
  await guard.reconcile('')
  assert.deepEqual(writes, [])
  await check()
  assert.equal((await guard.reconcile('')).message, 'Replacing shop-0.')
})

test('a terminating pod counts as outdated, because it may still run on an unreachable machine', async () => {
  const statefulsets = {
    metadata: { annotations: { 'odradek.io/render': 'a' } },
    spec: { replicas: 1, template: { spec: { containers: [retaining(720)] } } },
    status: { updateRevision: 'new' },
  }
  const items = [{ metadata: { name: 'shop-0', deletionTimestamp: '2026-01-01' }, spec: { containers: [pod()] }, status: {} }]
  const guard = new Guard(fakeApi({ statefulsets, pods: { items } }).api, { mono: () => 0, wall: () => 0 }, 'shop', 'a')
  const seen: Container[] = []
  await guard.check(({ outdated }) => {
    seen.push(...outdated)
    return Promise.resolve([])
  })
  assert.deepEqual(seen, [pod()])
})
