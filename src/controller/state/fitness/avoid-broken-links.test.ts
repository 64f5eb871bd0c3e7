import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { formatPartition, TestController } from '../fixture.test.ts'

function cluster(assignments = [[1, 2, 3]], seed = 1) {
  const ids = [...new Set(assignments.flat())]
  const c = new TestController({ elr: true, seed, settings: { leaderRebalanceIntervalMs: 1_000 } }).up(...ids)
  c.createTopic('t', assignments, { 'min.insync.replicas': '2' })
  /** Reports links such as `2>1 3>1` for a while, and returns the first partition. */
  const report = (links: string, ms = 1_000, alive = ids): string => {
    c.links = [...links.matchAll(/(\d)>(\d)/g)].map(([, from, to]) => [Number(from), Number(to)])
    c.passWithHeartbeats(ms, ...alive)
    return formatPartition(c.partition('t'))
  }
  return { c, report }
}

test('the best connected ISR member leads, and followers that cannot reach it leave the ISR', () => {
  assert.equal(cluster().report('2>1 3>1'), '2/1 [1,2,3] (1,2,3)')
  assert.equal(cluster().report('2>1 1>2'), '3/1 [1,2,3] (1,2,3)')
  assert.equal(cluster().report('1>2'), '1/0 [1,2,3] (1,2,3)')
  assert.equal(cluster().report('3>1 3>2'), '1/0 [1,2] (1,2,3)')
  assert.equal(cluster([[1, 2]]).report('2>1'), '2/1 [1,2] (1,2)')
  assert.equal(cluster([[1, 2]]).report('2>1 1>2'), '1/0 [1,2] (1,2)')
})

test('a transaction coordinator leaves both ends of a broken link, and stays away while it is broken', () => {
  const { c, report } = cluster()
  c.createTopic(TRANSACTIONS_TOPIC, [[1, 2, 3]])
  report('1>2', 5_000)
  assert.equal(formatPartition(c.partition(TRANSACTIONS_TOPIC)), '3/1 [1,2,3] (1,2,3)')
})

test('a leader that is alone in the ISR is replaced from the ELR, and never by a replica that left earlier', () => {
  const { c, report } = cluster()
  c.alterIsr('t', [1, 3])
  c.alterIsr('t', [1])
  assert.equal(report('2>1 3>1'), '3/1 [3] {1} (1,2,3)')
})

test('a leader that sends no heartbeats keeps its partitions until its session expires', () => {
  assert.equal(cluster().report('2>1 3>1', 1_500, [2, 3]), '1/0 [1,2,3] (1,2,3)')
})

test('a follower with a broken link rejoins the ISR only if min ISR needs it', () => {
  const { c, report } = cluster()
  report('3>1 3>2')
  assert.equal(c.alterIsr('t', [1, 2, 3]).errorCode, ErrorCode.INELIGIBLE_REPLICA)
  c.alterIsr('t', [1])
  assert.equal(c.alterIsr('t', [1, 3]).errorCode, ErrorCode.NONE)
})

test('new topics and controlled shutdowns avoid an unreachable broker', () => {
  const { c, report } = cluster()
  report('1>2 3>2')
  c.createTopic('u', [[2, 3, 1]])
  c.heartbeat(1, { wantShutDown: true })
  assert.deepEqual([c.partition('t').leader, c.partition('u').leader], [3, 3])
})

test('leadership returns after a quiet time that doubles with each failure', () => {
  const { report } = cluster()
  for (const quietMs of [30_000, 60_000]) {
    report('2>1 3>1')
    assert.match(report('', quietMs - 2_000), /^2/)
    assert.match(report('', 4_000), /^1/)
  }
})

test('under random broken links, elections are clean, they end, and they find a leader that can commit', () => {
  const ids = [1, 2, 3, 4, 5]
  for (let seed = 1; seed <= 40; seed += 1) {
    const assignments = ids.map((first) => [...ids, ...ids].slice(first, first + 2 + (seed % 3)))
    const { c, report } = cluster(assignments, seed)
    for (let round = 0; round < 3; round += 1) {
      const density = c.prng.fraction() * 0.6
      const links = ids.flatMap((from) => ids.filter((to) => to !== from && c.prng.fraction() < density).map((to) => `${from}>${to}`))
      const shrunk = c.prng.uint32() % assignments.length
      c.alterIsr('t', [c.partition('t', shrunk).leader], { partition: shrunk })
      const before = assignments.map((_, at) => c.partition('t', at))
      report(links.join(), 2_000)
      const end = c.log.length
      report(links.join(), 2_000)
      assert.equal(c.log.length, end, `seed ${seed}`)
      for (const old of before) {
        const { leader, isr, eligibleLeaderReplicas, replicas } = c.partition('t', old.partition)
        const canCommit = (id: number): boolean => replicas.filter((from) => !links.includes(`${from}>${id}`)).length >= 2
        assert.ok([...old.isr, ...old.eligibleLeaderReplicas].includes(leader), `seed ${seed}`)
        assert.equal(canCommit(leader), [...isr, ...eligibleLeaderReplicas].some(canCommit), `seed ${seed}`)
      }
    }
  }
})
