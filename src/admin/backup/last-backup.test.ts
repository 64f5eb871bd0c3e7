// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { lastBackupsOf, lastBackupsRecord } from '../../metadata/last-backups.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../sim/cluster-world.ts'
import { MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import { createAcls } from '../acls.ts'
import { backupAges } from '../health/backup-findings.ts'
import { evaluateHealth } from '../health/evaluate.ts'
import { readHealthState } from '../health/read-state.ts'
import { captureSettings } from './cluster-settings.ts'
import { createBackup } from './create.ts'
import { checkLocation, forgetLocation, lastBackupAt, locationName, maybeMarkPruned, recordBackup } from './last-backup.ts'
import { planPrune, pruneBackups } from './prune.ts'

const prod = 's3://backups/prod'
/** From a host whose clock is far ahead. */
const whole = { id: '20990101T000000Z-00000001', selection: null }

async function start(options: ClusterWorldOptions = {}, properties: Record<string, string> = {}) {
  const world = new ClusterWorld(1, 1, properties, options)
  await world.startAll()
  const admin = world.admin()
  const record = (location: string, backup: Parameters<typeof recordBackup>[2] = whole, maxAgeMs?: number) =>
    world.run(recordBackup(admin, location, backup, maxAgeMs))
  return { world, admin, record }
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`${quorum}: health and the metrics show a stopped timer after a restart, until the location is retired`, async () => {
    const { world, admin, record } = await start({ quorum })
    const observe = async () => {
      const state = await world.run(readHealthState(admin))
      const { healthy, warnings } = evaluateHealth(state)
      assert.ok(healthy)
      const writer = new MetricWriter()
      await world.run(world.node(1).incarnation?.broker?.collectMetrics(writer) ?? Promise.resolve())
      const metrics = Array.from(writer.finish().matchAll(/^odradek_backup_.*prod.* (\S+)$/gm), ([, value]) => Math.floor(Number(value)))
      return { ids: backupAges(state).map((it) => it.id), warnings: warnings.map((it) => it.kind), metrics }
    }
    const settings = () => world.run(captureSettings(admin, { topics: [], isWhole: true }))
    const before = await settings()
    assert.equal(await record(prod, whole, 5_000), null)
    const fresh = { ids: [whole.id], warnings: [], metrics: [0, 5] }
    assert.deepEqual(await observe(), fresh)
    assert.deepEqual(await settings(), before)
    world.kill(1, true)
    await world.run(admin.sleep(6_000))
    world.start(1)
    await world.untilAllServe(60_000)
    const { warnings, metrics } = await observe()
    assert.deepEqual([warnings, (metrics[0] ?? 0) >= 6], [['backup-overdue'], true])
    await record(prod)
    assert.deepEqual(await observe(), fresh)
    await assert.rejects(world.run(forgetLocation(admin, ['other'])), { code: 'RESOURCE_NOT_FOUND' })
    await world.run(forgetLocation(admin, [locationName(`${prod}/`)]))
    assert.deepEqual(await observe(), { ids: [], warnings: [], metrics: [] })
  })

test('a backup of some topics does not hide the age of the whole one, and the entries are bounded', async () => {
  const { world, admin, record } = await start()
  const selections = () => lastBackupsOf(world.image()).map((it) => it.selection)
  for (const selection of [null, ['b', 'a'], ['c']]) await record(prod, { ...whole, selection })
  await world.run(forgetLocation(admin, [prod], 'c'))
  assert.deepEqual(selections(), ['', 'a b'])
  await record(prod, { ...whole, excluded: ['a'] })
  assert.deepEqual(selections(), ['a b', ''])
  await record(prod)
  assert.deepEqual(selections(), [''])
  const long = '"'.repeat(500)
  for (let index = 0; index < 34; index += 1) await record(locationName(long + index), { ...whole, selection: [`\u00e4${long}`] })
  assert.equal(selections().length, 32)
  assert.ok((lastBackupsRecord(lastBackupsOf(world.image())).value ?? '').length < 2 ** 15)
  for (const invalid of [{ location: '' }, { location: long }, { id: '\n' }, { maxAgeMs: -1 }]) {
    const body = { location: prod, selection: '', id: whole.id, maxAgeMs: 0, ...invalid }
    assert.equal((await world.run(admin.toController(apis.recordBackup, body))).errorCode, ErrorCode.INVALID_REQUEST)
  }
})

test('a location must have the recorded backup or a later one, unless prune has deleted it', async () => {
  const { world, admin, record } = await start()
  const open = () => new MemoryBucket(world.clock).open()
  const [mounted, outdated, empty] = [open(), open(), open()]
  const backUp = (store = mounted) => world.run(admin.sleep(2_000).then(() => createBackup(admin, store)))
  const prune = (id: string) => world.run(planPrune(mounted, admin, { ids: [id] }).then((plan) => pruneBackups(mounted, admin, plan)))
  await backUp(outdated)
  await record(prod, await backUp())
  const last = await world.run(lastBackupAt(admin, prod))
  assert.ok(last !== undefined)
  const check = (store = mounted) => world.run(checkLocation(admin, store, last))
  await check()
  for (const store of [outdated, empty]) await assert.rejects(check(store), /lacks backup .*--new-location/)
  const unrecorded = await backUp()
  await prune(last.id)
  await check()
  const result = await prune(unrecorded.id)
  await assert.rejects(check(), /lacks backup/)
  await world.run(maybeMarkPruned(mounted, admin, result))
  await check()
})

test('a user without AlterConfigs, and a cluster without the API, give a warning', async (t) => {
  const { world, admin, record } = await start(
    {},
    { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' },
  )
  await record(prod)
  const acl = {
    resourceType: 'CLUSTER',
    resourceName: 'kafka-cluster',
    patternType: 'LITERAL',
    host: '*',
    principal: 'User:*',
    permission: 'ALLOW',
  } as const
  await world.run(
    createAcls(
      admin,
      (['CLUSTER_ACTION', 'DESCRIBE', 'DESCRIBE_CONFIGS'] as const).map((operation) => ({ ...acl, operation })),
    ),
  )
  assert.match((await record(prod, { ...whole, id: 'later' })) ?? '', /has not recorded.*needs AlterConfigs/)
  await assert.rejects(world.run(forgetLocation(admin, [prod])), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  assert.equal((await world.run(lastBackupAt(admin, prod)))?.id, whole.id)
  t.mock.method(admin, 'version', async () => undefined)
  assert.equal(await world.run(lastBackupAt(admin, prod)), undefined)
  assert.match((await record(prod)) ?? '', /has not recorded.*Kafka/)
})
