import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { StoreProblem } from '../../base/object-store.ts'
import { asOnlyRun } from './heartbeat.ts'
import { listBackups } from './list.ts'
import { Location } from './location-fixture.test.ts'
import { planPrune, pruneBackups } from './prune.ts'
import { selectBackup } from './select-backup.ts'

function failReads(at: Location, suffix: string, problem: StoreProblem = 'unavailable'): void {
  at.bucket.fault = ({ operation, key }) => (operation === 'get' && key.endsWith(suffix) ? { problem } : null)
}

for (const problem of ['unavailable', 'archived'] as const)
  test(`a manifest that stays ${problem} costs only its own backup`, async () => {
    const at = new Location()
    const [first, bad] = [await at.backUp(), await at.backUp()]
    failReads(at, `${bad.id}.manifest`, problem)
    const { backups, unreadable } = await at.run(listBackups(at.store, at.deps))
    assert.deepEqual([backups.map((it) => it.id), unreadable.map((it) => it.id)], [[first.id], [bad.id]])
    const select = () => at.run(selectBackup(at.repository, { restores: new Map(), now: at.clock.wall() }, {}, () => false))
    await assert.rejects(select(), /is unreadable/)
    const warnings: string[] = []
    const next = await at.backUp({ onWarning: (it) => warnings.push(it) })
    assert.match(warnings.join(), /manifest is unreadable/)
    assert.equal((await select()).manifest.id, next.id)
    const plan = await at.run(planPrune(at.store, at.deps, { keepLast: 1 }))
    assert.deepEqual([plan.kept, plan.objectCount, plan.needsRepair], [[bad.id, next.id], 0, true])
    const removal = await at.run(planPrune(at.store, at.deps, { ids: [bad.id] }))
    assert.equal((await at.run(pruneBackups(at.store, at.deps, removal))).objectCount, 1)
  })

test('prune keeps a backup whose manifest becomes unavailable after its header was read', async () => {
  const at = new Location()
  const [bad, expired] = [await at.backUp(), await at.backUp(), await at.backUp()]
  const onReading = () => failReads(at, `${bad.id}.manifest`)
  const { removed, warnings } = await at.run(planPrune(at.store, at.deps, { keepLast: 1, onReading }))
  assert.deepEqual(removed, [expired.id])
  assert.match(warnings.join(), new RegExp(`${bad.id} stays, because its topics are unknown`))
})

test('a run does not skip a manifest in an outage, or for lack of rights', async () => {
  const at = new Location()
  await at.backUp()
  failReads(at, `${(await at.backUp()).id}.manifest`, 'access-denied')
  await assert.rejects(at.backUp(), { problem: 'access-denied' })
  failReads(at, '')
  await assert.rejects(at.backUp(), { problem: 'unavailable' })
})

for (const problem of ['unavailable', 'archived'] as const)
  test(`a checkpoint or heartbeat that stays ${problem} does not stop later runs`, async () => {
    const at = new Location()
    await at.backUp()
    const killed = await at.run(at.start())
    await at.run(killed.checkpoint(await at.run(at.copy(killed))))
    failReads(at, '.checkpoint', problem)
    assert.equal((await at.backUp()).topics[0]?.partitions[0]?.endOffset, 20)
    failReads(at, '.alive', problem)
    assert.equal(await at.run(asOnlyRun(at.repository, { clusterId: 'cluster', selection: null }, {}, () => Promise.resolve('ran'))), 'ran')
  })

for (const failing of ['every read', 'the read after its header'])
  test(`a run creates no second key by itself while ${failing} of the only encrypted backup fails`, async () => {
    const at = new Location()
    await at.backUp()
    const first = await at.backUp({ passphrase: 'first', encrypts: true })
    const failFirst = (): void => {
      let reads = failing === 'every read' ? 1 : 0
      at.bucket.fault = ({ operation, key }) =>
        operation === 'get' && key.endsWith(`${first.id}.manifest`) && reads++ > 0 ? { problem: 'unavailable' } : null
    }
    const mistyped = { passphrase: 'frist', encrypts: true }
    failFirst()
    await assert.rejects(at.backUp(mistyped), /passphrase cannot be checked.*--new-passphrase/)
    at.bucket.fault = () => null
    await assert.rejects(at.backUp(mistyped), /does not open/)
    failFirst()
    assert.notEqual((await at.backUp({ ...mistyped, isNewPassphrase: true })).encryption?.salt, first.encryption?.salt)
    await at.backUp(mistyped)
  })
