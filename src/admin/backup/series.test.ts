import assert from 'node:assert/strict'
import { test } from 'node:test'
import { asOnlyRun } from './heartbeat.ts'
import { catalogKey, newBackupId, objectKey, originPrefix } from './keys.ts'
import { listBackups } from './list.ts'
import { dayMs, Location, orders } from './location-fixture.test.ts'
import type { Evidence } from './losses.ts'
import { type BackupTopic, encodeManifest, type Manifest, objectsOf } from './manifest.ts'
import { planPrune, pruneBackups, type PruneOptions } from './prune.ts'
import { Repository } from './repository.ts'
import { BackupRun, type RunOptions } from './run.ts'
import { selectBackup } from './select-backup.ts'
import { isWorse } from './series.ts'
import { noSettings } from './settings-format.ts'
import { storedOmissions } from './stored-omissions.ts'

const series = { clusterId: 'cluster', selection: null }
const noRights = 'The backup has only the topics that this user may describe.'
const empty = { copiedBytes: 0, groupOffsets: [], settings: noSettings, omissions: [] }

class Timer extends Location {
  /** 'a1:10' is topic a, with topic id 1 and end offset 10. */
  async take(text: string, content: Partial<Manifest> = {}, evidence: Evidence = {}, options: Partial<RunOptions> = {}) {
    const run = await this.run(this.start(options))
    const topics: BackupTopic[] = []
    for (const [, name = '', id = '', end] of text.matchAll(/(\w)(\d):(\d+)/g)) {
      const objects = [await this.run(run.putObject(Buffer.from(name), 0, Number(end)))]
      const partition = { logStartOffset: 0, endOffset: Number(end), objects, abortedMarkers: [], continuation: null }
      topics.push({ ...orders, name, topicId: (name + id).repeat(11), partitions: [partition] })
    }
    const fields = { ...empty, cutAt: this.clock.wall(), copiedBytes: topics.length, topics, ...content }
    return this.run(run.finish(fields, { origins: new Map(), ...evidence }))
  }

  async takeFormat1(text: string, content: Partial<Manifest> = {}) {
    const manifest = { ...(await this.take(text, content)), version: 1, followsId: undefined, worseThan: undefined }
    await this.run(this.store.put(catalogKey(manifest.id, 'manifest'), encodeManifest(manifest)))
    return manifest
  }

  async backUpWithClock(offsetMs: number) {
    const { clock } = this
    const wrong = Object.assign(Object.create(clock) as typeof clock, { wall: () => clock.wall() + offsetMs })
    const repository = new Repository(this.store, { ...this.deps, ports: { ...this.deps.ports, clock: wrong } })
    const run = await this.run(BackupRun.start(repository, series))
    return this.run(run.finish({ ...empty, cutAt: wrong.wall(), topics: await this.run(this.copy(run)) }))
  }

  async selected(at?: number) {
    const cluster = { restores: new Map(), now: this.clock.wall() }
    return (await this.run(selectBackup(this.repository, cluster, { at }, () => false))).manifest.id
  }

  async prune(options: PruneOptions = { keepLast: 1 }) {
    return this.run(pruneBackups(this.store, this.deps, await this.run(planPrune(this.store, this.deps, options))))
  }
}

const restored = ({ id }: Manifest, ...names: string[]): Evidence => ({ origins: new Map(names.map((it) => [it, originPrefix + id])) })

for (const clusterId of ['cluster', 'new'])
  test(`backups of a rebuilt cluster with the id "${clusterId}" displace nothing until the restore has finished`, async () => {
    const at = new Timer()
    const settings = { ...noSettings, quotas: [{ entity: { user: 'app' }, quotas: { producer_byte_rate: 1 } }] }
    const good = await at.take('a1:10 b1:10', { settings })
    for (const [text, evidence, reason] of [
      ['', {}, /not restored: a, b/],
      ['a2:1', {}, /not restored: a, b/],
      ['a2:50 b2:50', {}, /not restored: a, b/],
      ['a3:10', { ...restored(good, 'a', 'b'), restoring: ['b'] }, /not finished: b/],
      ['a3:10', restored(good, 'a'), /not restored: b/],
      ['a3:10 b3:10', restored(good, 'a', 'b'), /no quotas/],
    ] as const) {
      const { id, worseThan } = await at.take(text, {}, evidence, { clusterId })
      assert.match(worseThan?.[0]?.reason ?? '', reason)
      const { kept } = await at.prune()
      assert.deepEqual([kept[0], kept.at(-1), await at.selected()], [good.id, id, good.id])
    }
    const { id } = await at.take('a3:10 b3:10', { settings }, restored(good, 'a', 'b'), { clusterId })
    assert.deepEqual([await at.selected(), (await at.prune()).kept], [id, clusterId === 'new' ? [good.id, id] : [id]])
  })

test('a lasting loss makes restore ask, survives a second loss, and ends when it is accepted', async () => {
  const at = new Timer()
  const good = await at.take('a1:10')
  for (let count = 0; count < 10; count += 1) await at.take('a2:5')
  const future = await at.take('a2:5', { cutAt: at.clock.wall() + 40 * dayMs })
  assert.equal(await at.selected(), good.id)
  for (let day = 0; day < 7; day += 1) await at.take('a2:5').then(() => at.clock.advance(dayMs))
  const used = await at.take('a2:90')
  await assert.rejects(at.selected(), /Choose the backup to restore/)
  await at.take('')
  const last = await at.take('')
  await assert.rejects(at.selected(), /Choose the backup to restore/)
  assert.deepEqual((await at.prune()).kept, [good.id, future.id, used.id, last.id])
  await at.take('c1:1', {}, {}, { acceptsLosses: true })
  assert.equal((await at.take('c1:2')).id, await at.selected())
})

test('deleted topics, a lasting omission and the restore of an older backup are no losses', async () => {
  const at = new Timer()
  const first = await at.take('a1:10 b1:10')
  const omissions = ['Mirror links are not in the backup: east.']
  for (const text of ['a1:10 b2:1', 'a1:10 c1:10']) assert.deepEqual((await at.take(text, { omissions })).worseThan, [])
  assert.deepEqual((await at.take('a3:10 b3:10', { omissions }, restored(first, 'a', 'b'))).worseThan, [])
  const { id } = await at.take('a3:11', { omissions })
  assert.deepEqual((await at.prune()).kept, [id])
})

test('lost rights and a shorter log are losses, also if the last good manifest is damaged', async () => {
  const at = new Timer()
  const groupOffsets = [{ group: 'g', topic: 'a', partition: 0, offset: 1, metadata: '', isShare: false }]
  const good = await at.take('a1:10 b1:10', { groupOffsets })
  at.bucket.damage(catalogKey((await at.take('a1:10 b1:10', { groupOffsets })).id, 'manifest'), 'corrupted', 0.99)
  for (const backup of [
    await at.take('a1:10', {}, { hidden: ['b'] }),
    await at.take('a1:10 b1:10', { omissions: ['Groups may be missing, because the user lacks DESCRIBE on the cluster.'] }),
    await at.take('a1:10 b1:9'),
  ])
    assert.equal(backup.worseThan?.[0]?.id, good.id)
  assert.equal(isWorse(await at.take('a1:10 b1:10')), false)
})

const withQueue = { settings: { ...noSettings, groups: [{ groupId: 'a', configs: { 'share.delivery.count.limit': '3' } }] } }
const deniedText = 'The settings of these groups are not in the backup, because this user lacks DESCRIBE_CONFIGS on them: a.'
const denied = storedOmissions([{ kind: 'group-settings-denied', text: deniedText, names: ['a'] }])

test('prune keeps the last settings of a queue although 0.6.0 has stored their loss as a good backup', async () => {
  const at = new Timer()
  await at.take('a1:9', withQueue)
  const complete = await at.take('a1:10', withQueue)
  await at.take('a1:11', { omissions: [deniedText] }, {}, { acceptsLosses: true })
  for (const text of ['a1:12', 'a1:13']) {
    const { id } = await at.take(text, denied)
    const { kept, warnings } = await at.prune()
    assert.deepEqual([kept, await at.selected()], [[complete.id, id], id])
    assert.match(warnings.join(), /stays.*queues or groups: a\./)
  }
  const { id } = await at.take('a1:14', withQueue)
  assert.deepEqual((await at.prune()).kept, [id])
})

test('an accepted loss of settings keeps no backup', async () => {
  const at = new Timer()
  await at.take('a1:10', { ...withQueue, ...storedOmissions([]) })
  await at.take('a1:11', denied, {}, { acceptsLosses: true })
  const { id } = await at.take('a1:12', denied)
  assert.deepEqual((await at.prune()).kept, [id])
})

test('two clusters that both keep writing to a location are both good', async () => {
  const at = new Timer()
  await at.take('a1:10')
  await at.take('b1:10', {}, {}, { clusterId: 'other' })
  await assert.rejects(at.selected(), /Choose the backup to restore/)
  await at.take('a1:10')
  await at.take('b1:10', {}, {}, { clusterId: 'other' })
  assert.deepEqual((await at.run(listBackups(at.store, at.deps))).backups.map(isWorse), [false, false, false, false])
})

test('restore asks if a cluster is rebuilt with the id that it had two disasters ago', async () => {
  const at = new Timer()
  const first = await at.take('a1:10')
  const { id } = await at.take('a2:20', {}, restored(first, 'a'), { clusterId: 'second' })
  await at.take('')
  await assert.rejects(at.selected(), new RegExp(`newest good backup is ${id}, of cluster second. Choose`))
})

test('worse backups of format 1 are recognized when they are read', async () => {
  const at = new Timer()
  await at.takeFormat1('a1:5 b1:5')
  const good = await at.takeFormat1('a2:10 b2:10')
  await at.takeFormat1('a2:20', { omissions: [noRights] })
  for (const text of ['', 'a3:10 b3:4']) await at.takeFormat1(text)
  await at.takeFormat1('a3:10 b3:5', { copiedBytes: 1 })
  assert.deepEqual([await at.selected(), (await at.prune()).kept[0]], [good.id, good.id])
  assert.equal((await at.take('a3:10')).worseThan?.[0]?.id, good.id)
})

for (const days of [365, -40])
  test(`a clock that is off by ${days} days changes neither the order nor the base of the next run`, async () => {
    const at = new Timer()
    const first = await at.backUp()
    const wrong = await at.backUpWithClock(days * dayMs)
    assert.equal(await at.selected(), wrong.id)
    const [next, last] = [await at.backUp(), await at.backUp()]
    assert.deepEqual([await at.selected(), [...objectsOf(last.topics)].length], [last.id, 4])
    assert.equal(await at.selected(next.cutAt), next.id)
    assert.equal(await at.selected(first.cutAt), first.id)
    assert.deepEqual((await at.prune({ keepWithinMs: dayMs })).removed, [])
    const killed = await at.run(at.start())
    await at.clock.advance(2 * dayMs)
    assert.deepEqual((await at.prune({})).abandonedRuns, [killed.id])
  })

test('a run and a restore read a bounded number of headers', async () => {
  const at = new Timer()
  const last = await at.backUp()
  for (let count = 1; count <= 60; count += 1) {
    const id = newBackupId(last.startedAt - count * dayMs, 0)
    at.bucket.objects.set(catalogKey(id, 'manifest'), { bytes: encodeManifest({ ...last, id, cutAt: 0 }), modifiedAt: 0 })
  }
  assert.equal((await at.backUp()).id, await at.selected())
  assert.ok(at.bucket.requests.get < 40)
})

test('prune keeps the last whole, good backup of each day and month', async () => {
  const at = new Timer()
  const ids: string[] = []
  for (const time of ['01-05T01', '02-10T01', '02-20T01', '02-21T01', '03-01T01', '03-02T01', '03-02T02', '03-09T01', '03-09T02'])
    ids.push((await at.take(time === '02-21T01' ? '' : 'a1:1', { cutAt: Date.parse(`2001-${time}:00Z`) })).id)
  at.bucket.damage(objectKey(ids[6] ?? '', 0), 'removed')
  assert.deepEqual((await at.prune({ keepDaily: 2, keepMonthly: 2 })).kept, [ids[2], ids[5], ids[6], ids[8]])
})

test('a failed run without a checkpoint deletes its objects, and prune removes one with a checkpoint by its id', async () => {
  const at = new Timer()
  await at.backUp()
  const before = at.bucket.keys()
  const failed = await at.run(at.start())
  const topics = await at.run(at.copy(failed))
  at.bucket.fault = ({ operation }) => (operation === 'put' ? { problem: 'access-denied' } : null)
  await assert.rejects(at.run(failed.checkpoint(topics)))
  await at.run(failed.abandon())
  assert.deepEqual(at.bucket.keys(), before)
  at.bucket.fault = () => null
  const saved = await at.run(at.start())
  await at.run(saved.checkpoint(await at.run(at.copy(saved))))
  await at.run(saved.abandon())
  assert.equal((await at.prune({ ids: [saved.id] })).objectCount, 1)
})

test('a full run continues an interrupted full run, once', async () => {
  const at = new Timer()
  await at.backUp()
  const runs = [await at.run(at.start({ isFull: true })), await at.run(at.start())]
  for (const run of runs) await at.run(run.checkpoint(await at.run(at.copy(run))))
  const keys = async () => [...objectsOf((await at.backUp({ isFull: true })).topics)].slice(0, -1).map((it) => it.key)
  assert.deepEqual([await keys(), await keys()], [[objectKey(runs[0]?.id ?? '', 0)], []])
})

test('runs wait for a live one up to their limit, and briefly for a killed one', async () => {
  const at = new Timer()
  const events: string[] = []
  const start = (runWaitMsMax?: number) =>
    asOnlyRun(at.repository, series, { runWaitMsMax }, async () => {
      events.push('start')
      await at.deps.sleep(30_000)
      events.push('end')
    })
  const first = start()
  await at.clock.advance(1_000)
  const leftovers = [...at.bucket.objects]
  await at.run(Promise.all([first, start(), start(), assert.rejects(start(0), /still in progress/)]))
  assert.deepEqual([events.join(' '), at.bucket.keys()], ['start end start end start end', []])
  for (const [key, file] of leftovers) at.bucket.objects.set(key, file)
  const killedAt = at.clock.mono()
  await at.run(start(0))
  assert.ok(at.clock.mono() - killedAt < 55_000)
})

test('a series of only schemas, or only settings, notices a rebuilt cluster', async () => {
  const at = new Timer()
  const { topics } = await at.take('a1:10 b1:1')
  const schemas = (index: number) => ({ topics: topics.slice(index, index + 1).map((it) => ({ ...it, name: '_schemas' })) })
  const settings = { ...noSettings, quotas: [{ entity: { user: 'app' }, quotas: { producer_byte_rate: 1 } }] }
  for (const content of [schemas(0), { settings, excluded: ['a'] }]) {
    const good = await at.take('', content, {}, { acceptsLosses: true })
    for (const rebuilt of [{}, schemas(1)]) {
      await at.take('', rebuilt)
      assert.equal(await at.selected(), good.id)
    }
    assert.equal(isWorse(await at.take('', content)), false)
  }
})

test('a rebuilt cluster is compared with the lost one, although an empty cluster had its id before', async () => {
  for (const text of ['', 'a3:1']) {
    const at = new Timer()
    const first = await at.take('a1:10')
    await at.take('', {}, {}, { clusterId: 'spare' })
    const good = await at.take('a2:20', {}, restored(first, 'a'))
    const rebuilt = await at.take(text, {}, {}, { clusterId: 'spare' })
    assert.equal(rebuilt.worseThan?.[0]?.id, good.id)
    assert.equal(await at.selected(), good.id)
  }
})
