import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIRECTORY_LOST, DIRECTORY_UNASSIGNED, RECOVERING } from '../../../metadata/partition-image.ts'
import { type FlushClaim, type LogEnd, logEndsField, logEndsRequestField } from '../../../protocol/log-end-fields.ts'
import { directory, TestController } from '../fixture.test.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { logsPerHeartbeatMax } from './unclean-recovery.ts'

/** By broker. Null: the broker sends heartbeats, but no report. */
type Logs = Readonly<Record<number, Partial<LogEnd> | null>>

const at = (lastEpoch: number, endOffset: number) => ({
  lastEpoch,
  highestEpoch: lastEpoch,
  endOffset,
  previousEpoch: -1,
  previousEndOffset: 0,
})
const secondIsLongest: Logs = { 1: at(0, 5), 2: at(0, 9), 3: at(0, 7) }

function restart(controller: TestController, id: number, dirs = [directory(id)]): void {
  controller.internal({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1 })
  controller.register(id, { dirs })
  controller.heartbeat(id)
}

/** Broker 3 is the last known leader. */
function afterPowerLoss({ partitions = 1, elr = true, restarted = [1, 2, 3] } = {}): TestController {
  const controller = new TestController({ elr }).up(1, 2, 3)
  controller.createTopic(
    't',
    Array.from({ length: partitions }, () => [1, 2, 3]),
    { 'min.insync.replicas': '2' },
  )
  for (const id of restarted) restart(controller, id)
  return controller
}

/** Runs the brokers for three seconds, and returns the leader of the first partition. */
function run(controller: TestController, reports: Logs, offlinePartitions = 0): number {
  for (let step = 0; step < 30; step += 1) {
    for (const [id, report] of Object.entries(reports)) {
      const brokerId = Number(id)
      let requested = logEndsRequestField.read(controller.heartbeat(brokerId))
      if (report === null) continue
      while (requested !== null) {
        assert.ok(requested.partitions.length <= logsPerHeartbeatMax)
        const logs = requested.partitions
          .filter((it) => it.partition >= offlinePartitions)
          .map((it) => ({
            ...it,
            ...at(-1, 0),
            startOffset: 0,
            minIsr: 2,
            partitionEpoch: controller.partition('t', it.partition).partitionEpoch,
            ...report,
          }))
        const heartbeat = {
          brokerId,
          brokerEpoch: controller.epochs.get(brokerId) ?? -1,
          currentMetadataOffset: controller.log.length,
          wantFence: false,
          wantShutDown: false,
        }
        requested = logEndsRequestField.read(controller.call('brokerHeartbeat', { ...heartbeat, ...logEndsField.write({ logs }) }))
      }
    }
    const before = controller.log.length
    controller.pass(100)
    assert.ok(controller.log.length - before <= electionsPerRoundMax)
  }
  return controller.partition('t').leader
}

function electManually(controller: TestController): number {
  controller.call('electLeaders', { electionType: 1, topicPartitions: null })
  return controller.partition('t').leader
}

const cases: readonly (readonly [string, Logs, number])[] = [
  ['the longest log wins', secondIsLongest, 2],
  ['a later epoch beats a longer log', { 1: at(0, 9), 2: at(1, 4), 3: at(1, 5) }, 3],
  ['two longer logs beat an epoch that the controller never issued', { ...secondIsLongest, 1: at(2048, 5) }, 2],
  ['such an epoch wins if two logs have it', { 1: at(2048, 5), 2: at(0, 9), 3: at(2048, 4) }, 1],
  ['an epoch without records does not count', { ...secondIsLongest, 1: { ...at(0, 5), highestEpoch: 2 } }, 2],
  ['the preferred replica wins a tie', { 1: at(0, 5), 2: at(0, 5), 3: at(0, 5) }, 1],
  ['a log that has deleted more wins a tie', { 1: at(0, 5), 2: { ...at(0, 5), startOffset: 3 }, 3: at(0, 5) }, 2],
  ['a log that retention emptied beats those that end before it', { ...secondIsLongest, 3: { startOffset: 20, endOffset: 20 } }, 3],
  ['a later epoch loses if its log ends below the start of another', { 1: at(1, 4), 2: { ...at(0, 9), startOffset: 6 }, 3: at(1, 5) }, 2],
  ['a broker that cannot report prevents the election', { ...secondIsLongest, 1: null }, -1],
  ['a report about an earlier state is ignored', { ...secondIsLongest, 1: { partitionEpoch: 0 } }, -1],
  ['a report with a corrupt epoch is ignored', { ...secondIsLongest, 1: at(2 ** 31 - 1, 1) }, -1],
]
for (const [name, logs, leader] of cases) test(name, () => assert.equal(run(afterPowerLoss(), logs), leader))

test('a report ends with the registration of its broker', () => {
  const controller = afterPowerLoss()
  run(controller, { ...secondIsLongest, 3: null })
  restart(controller, 2)
  assert.equal(run(controller, { ...secondIsLongest, 2: null }), -1)
  assert.equal(run(controller, { ...secondIsLongest, 2: at(0, 1) }), 3)
})

test('a new active controller asks again', () => {
  const controller = afterPowerLoss()
  run(controller, { ...secondIsLongest, 3: null })
  controller.internal({ api: 'activate', bootstrap: null })
  assert.equal(run(controller, { ...secondIsLongest, 1: null }), -1)
  assert.equal(run(controller, secondIsLongest), 2)
})

test('a replica that is down is awaited, and a manual election compares the others', () => {
  const controller = afterPowerLoss()
  assert.equal(run(controller, { 2: at(0, 9), 3: at(0, 7) }), -1)
  assert.equal(electManually(controller), 2)
})

test('an ELR member is awaited', () => {
  const controller = afterPowerLoss({ restarted: [1, 2] })
  assert.equal(run(controller, { 1: at(0, 5), 2: at(0, 9) }), -1)
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [3])
})

test('without ELR the logs are compared too', () => {
  assert.equal(run(afterPowerLoss({ elr: false }), secondIsLongest), 2)
})

test('the disk of a replica that was not last in sync allows no election, also after min ISR has changed', () => {
  const controller = afterPowerLoss()
  for (const id of [2, 3]) restart(controller, id, [directory(id, 1)])
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '1' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  assert.equal(run(controller, { 1: at(0, 5), 2: {}, 3: {} }), -1)
  restart(controller, 2)
  assert.equal(run(controller, { 1: at(0, 5), 2: at(0, 9), 3: {} }), -1)
  restart(controller, 3)
  assert.equal(run(controller, secondIsLongest), 2)
})

test('a topic that allows unclean elections compares the logs that are reported within five seconds', () => {
  const controller = afterPowerLoss()
  const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  const reports = { 2: at(0, 9), 3: at(0, 7) }
  assert.deepEqual([run(controller, reports), run(controller, reports), run(controller, reports)], [-1, 2, 2])
})

test('empty disks get no leader until every original disk is back, or an operator accepts the loss', () => {
  const controller = afterPowerLoss()
  for (const id of [1, 2, 3]) restart(controller, id, [directory(id, 1)])
  assert.equal(run(controller, { 1: {}, 2: {}, 3: {} }), -1)
  restart(controller, 2)
  assert.equal(forced(controller, { 1: {}, 2: {}, 3: {} }), '2 lossy')
})

test('the dynamic setting keeps the manual choice', () => {
  const controller = afterPowerLoss()
  const configs = [{ name: 'odradek.unclean.recovery.enable', configOperation: 0, value: 'FALSE' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
  assert.equal(run(controller, secondIsLongest), -1)
  assert.equal(electManually(controller), 3)
})

test('the new leader epoch exceeds every epoch in the logs', () => {
  const controller = afterPowerLoss()
  run(controller, { 1: { ...at(0, 5), highestEpoch: 50 }, 2: at(40, 9), 3: at(0, 7) })
  const { leader, leaderEpoch, isr, leaderRecoveryState } = controller.partition('t')
  assert.deepEqual([leader, leaderEpoch, isr, leaderRecoveryState], [2, 51, [2], RECOVERING])
})

test('requests and elections are bounded, and offline replicas do not hold up other partitions', () => {
  const controller = afterPowerLoss({ partitions: logsPerHeartbeatMax + electionsPerRoundMax + 1 })
  run(controller, secondIsLongest, logsPerHeartbeatMax)
  assert.equal(controller.image.topics.byName('t')?.partitions.filter((it) => it?.leader === 2).length, electionsPerRoundMax + 1)
})

/** A durable topic that waits two seconds for a replica, so that one `run` covers the short wait, and not the long one. */
function durable({ elr = true, minIsr = 2, replicas = [1, 2, 3], settings = {} } = {}): TestController {
  const controller = new TestController({ elr, settings }).up(...replicas)
  controller.createTopic('t', [replicas], { 'min.insync.replicas': String(minIsr), 'flush.messages': '1' })
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '2000')
  return controller
}

function configure(controller: TestController, topic: string, name: string, value: string): void {
  const resources = [{ resourceType: topic === '' ? 4 : 2, resourceName: topic, configs: [{ name, configOperation: 0, value }] }]
  assert.equal(controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode, 0)
}

function fence(controller: TestController, ...ids: number[]): TestController {
  for (const id of ids) controller.internal({ api: 'fence', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1, why: 'gone' })
  return controller
}

/** The brokers register after a power loss. */
function boot(controller: TestController, ids: number[], claim: Partial<FlushClaim> = {}, previousEpoch = -1): TestController {
  for (const id of ids) {
    const incarnationIds = [controller.image.brokers.byId(id)?.incarnationId ?? '']
    controller.internal({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1 })
    assert.equal(controller.register(id, { previousEpoch, flushClaim: { incarnationIds, unflushedTopicIds: [], ...claim } }).errorCode, 0)
  }
  return controller
}

const blackout = (controller: TestController, returning = [1, 2, 3]) => boot(fence(controller, 1, 2, 3), returning)
const withoutThird: Logs = { 1: at(0, 5), 2: at(0, 9) }

/** The leader and the verdict, with `late` after the long wait; or `waits`. */
function outcome(controller: TestController, reports: Logs): string {
  for (let runs = 1; runs <= 9; runs += 1) {
    if (run(controller, reports) < 0) continue
    const { leader, leaderEpoch, uncleanEpoch, leaderRecoveryState } = controller.partition('t')
    const lossless = uncleanEpoch === leaderEpoch ? 'partial' : 'complete'
    return `${leader} ${leaderRecoveryState === RECOVERING ? 'lossy' : lossless}${runs > 6 ? ' late' : ''}`
  }
  return 'waits'
}

/** The partition waits without limit. Returns the outcome of an operator's unclean election. */
function forced(controller: TestController, reports: Logs): string {
  assert.equal(outcome(controller, reports), 'waits')
  controller.call('electLeaders', { electionType: 1, topicPartitions: null })
  assert.notEqual(controller.partition('t').leader, -1)
  return outcome(controller, {})
}

const orders = ['123', '132', '213', '231', '312', '321'].map((it) => Array.from(it, Number))
for (const elr of [true, false]) {
  const named = (text: string) => `durable, ${elr ? 'with' : 'without'} ELR: ${text}`

  test(named('the longest log leads cleanly, in any order of failure and return'), () => {
    for (const minIsr of [1, 2])
      for (const order of orders) {
        assert.equal(outcome(boot(durable({ elr, minIsr }), order), secondIsLongest), '2 complete')
        assert.equal(outcome(blackout(durable({ elr, minIsr }), order), secondIsLongest), '2 complete')
      }
  })

  test(named('two intact replicas elect without the third, also after a second power loss and under a new controller'), () => {
    for (const order of orders) {
      const controller = boot(fence(durable({ elr }), ...order), [1, 2])
      controller.internal({ api: 'activate', bootstrap: null })
      assert.equal(outcome(boot(controller, [2, 1]), withoutThird), '2 partial')
      assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [])
    }
  })

  test(named('one replica of three never decides, and one of two only for an operator'), () => {
    assert.equal(outcome(blackout(durable({ elr }), [2]), { 2: at(0, 9) }), 'waits')
    for (const id of [1, 2])
      assert.equal(forced(blackout(durable({ elr, minIsr: 1, replicas: [1, 2] }), [id]), { [id]: at(0, 9) }), `${id} lossy`)
  })

  test(named('a replica that left a running leader confirms nothing'), () => {
    const controller = fence(durable({ elr }), 1)
    controller.heartbeat(2)
    assert.equal(forced(blackout(controller, [1, 2]), withoutThird), '2 lossy')
  })

  test(named('a leader that could commit alone is awaited, even if min ISR was raised again'), () => {
    const alone = fence(durable({ elr, minIsr: 1 }), 1, 2)
    alone.heartbeat(3)
    assert.equal(outcome(blackout(alone, [1, 2]), withoutThird), 'waits')
    const lowered = fence(durable({ elr }), 1, 2)
    for (const value of ['1', '2']) configure(lowered, 't', 'min.insync.replicas', value)
    assert.equal(outcome(blackout(lowered, [1, 2]), withoutThird), 'waits')
  })

  test(named('a replaced disk of the last leader needs no operator'), () => {
    const controller = blackout(durable({ elr }), [1, 2])
    restart(controller, 3, [directory(3, 1)])
    assert.equal(outcome(controller, { ...withoutThird, 3: {} }), '2 partial')
  })

  test(named('one intact log beside a replaced disk waits for the third replica'), () => {
    const controller = blackout(durable({ elr }), [2])
    restart(controller, 3, [directory(3, 1)])
    assert.equal(forced(controller, { 2: at(0, 9), 3: { partitionEpoch: -1 } }), '2 lossy')
  })

  test(named('a leader that has acknowledged acks=1 alone is awaited, and a revoked replica confirms its log'), () => {
    const revoked = (): TestController => {
      const controller = durable({ elr })
      controller.alterIsr('t', [1], { revokesEligibility: true })
      return controller
    }
    assert.equal(forced(blackout(revoked(), [2, 3]), { 2: at(0, 5), 3: at(0, 7) }), '3 lossy')
    assert.equal(outcome(blackout(revoked(), [1, 2]), { 1: at(0, 9), 2: at(0, 5) }), '1 partial')
  })

  test(named('the missing volume of that leader is awaited, although all replicas report'), () => {
    const controller = durable({ elr })
    controller.alterIsr('t', [1], { revokesEligibility: true })
    restart(blackout(controller, [2, 3]), 1, [directory(1, 1)])
    assert.equal(outcome(controller, { 1: {}, 2: at(0, 5), 3: at(0, 7) }), 'waits')
  })

  test(named('neither setting for unclean elections prevents the comparison'), () => {
    const [disabled, allowed] = [durable({ elr }), durable({ elr })]
    configure(disabled, '', 'odradek.unclean.recovery.enable', 'false')
    assert.equal(outcome(blackout(disabled), secondIsLongest), '2 complete')
    configure(allowed, 't', 'unclean.leader.election.enable', 'true')
    assert.equal(outcome(blackout(allowed, [1, 2]), withoutThird), '2 partial')
  })
}

test('an outdated claim, an unflushed topic and damage are no evidence, also after another restart', () => {
  const faults = [
    (it: TestController) => boot(it, [1, 2], { incarnationIds: [it.prng.uuid()] }),
    (it: TestController) => boot(it, [1, 2], { unflushedTopicIds: [it.partition('t').topicId] }),
    (it: TestController) => boot(it, [1, 2], {}, -2),
  ]
  for (const fault of faults)
    for (const fenced of [[], [1, 2, 3]]) assert.equal(outcome(blackout(fault(fence(durable(), ...fenced)), [1, 2]), withoutThird), 'waits')
})

test('brokers without a flush claim prove nothing, so the election waits for the third log', () => {
  const controller = fence(durable(), 1, 2, 3)
  for (const id of [1, 2]) restart(controller, id)
  assert.equal(outcome(controller, withoutThird), 'waits')
  restart(controller, 3)
  assert.equal(outcome(controller, secondIsLongest), '2 lossy')
})

test('a lossy election without a replica needs a topic that allows unclean elections', () => {
  const controller = blackout(durable({ minIsr: 1, replicas: [1, 2] }), [2])
  assert.equal(outcome(controller, { 2: at(0, 9) }), 'waits')
  configure(controller, 't', 'unclean.leader.election.enable', 'true')
  assert.equal(outcome(controller, { 2: at(0, 9) }), '2 lossy')
})

test('a broker that is back with an unusable log is awaited only briefly, even if it was one of two in sync', () => {
  const controller = fence(durable(), 1)
  controller.heartbeat(2)
  blackout(controller)
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '60000')
  assert.equal(outcome(controller, { ...withoutThird, 3: at(2 ** 30, 9) }), '2 partial')
})

test('a broker that has died is not taken for one with an unusable log while its session lasts', () => {
  const controller = blackout(durable({ replicas: [1, 2], settings: { sessionTimeoutMs: 9_000 } }), [1])
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '60000')
  assert.equal(outcome(controller, { 1: at(0, 9) }), 'waits')
  // This outdates the report of broker 1.
  assignDirectory(boot(controller, [2]), 2, DIRECTORY_UNASSIGNED)
  assert.equal(outcome(controller, { 2: at(0, 5) }), 'waits')
})

test('a stalled broker is not taken for one with an unusable log, although its backup thread sends heartbeats', () => {
  const controller = blackout(durable({ replicas: [1, 2] }), [1])
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '60000')
  assert.equal(outcome(controller, { 1: at(0, 9) }), 'waits')
  assignDirectory(boot(controller, [2]), 2, DIRECTORY_UNASSIGNED)
  const heartbeat = { brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1, wantFence: false, wantShutDown: false }
  const pass = controller.pass.bind(controller)
  controller.pass = (ms) => {
    controller.call('brokerHeartbeat', { ...heartbeat, currentMetadataOffset: -1 })
    return pass(ms)
  }
  assert.equal(outcome(controller, { 2: at(0, 5) }), 'waits')
  assert.ok(controller.image.brokers.isActive(1))
})

function assignDirectory(controller: TestController, brokerId: number, id: string): TestController {
  const { topicId, partitionEpoch } = controller.partition('t')
  const directories = [{ id, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }]
  controller.call('assignReplicasToDirs', { brokerId, brokerEpoch: controller.epochs.get(brokerId) ?? -1, directories })
  assert.ok(controller.partition('t').partitionEpoch > partitionEpoch)
  return controller
}

test('one bad disk and one lost host need an operator, and two bad disks end in the long wait', () => {
  const unusable = at(2 ** 30, 9)
  assert.equal(forced(blackout(durable(), [1, 2]), { 1: unusable, 2: at(0, 9) }), '2 lossy')
  assert.equal(forced(assignDirectory(blackout(durable(), [1, 2]), 1, DIRECTORY_LOST), { 1: {}, 2: at(0, 9) }), '2 lossy')
  assert.equal(outcome(blackout(durable()), { 1: unusable, 2: at(0, 9), 3: unusable }), '2 partial late')
})

test('a forced election compares the usable logs, although a running broker cannot report its own', () => {
  const controller = blackout(durable({ replicas: [1, 2, 3, 4] }), [1, 2, 3])
  const damaged = (endOffset: number) => ({ ...at(0, endOffset), isDamaged: true })
  assert.equal(forced(controller, { 1: damaged(5), 2: damaged(9), 3: at(2 ** 30, 9) }), '2 lossy')
})

test('an unreadable log does not delay the start of the wait', () => {
  const controller = blackout(fence(durable({ replicas: [1, 2, 3, 4, 5] }), 4, 5), [1, 2, 3])
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '100')
  assert.equal(run(controller, { 1: at(2 ** 30, 9), 2: at(0, 9), 3: at(0, 5) }), 2)
})

test('a directory assignment between two registrations keeps the short wait', () => {
  const controller = assignDirectory(boot(durable(), [1]), 1, DIRECTORY_UNASSIGNED)
  assert.equal(outcome(boot(controller, [2]), withoutThird), '2 partial')
})

test('the log start offset of a replica that missed an unclean election does not beat later records', () => {
  const controller = blackout(durable(), [1, 2])
  assert.equal(forced(controller, { 1: { isDamaged: true }, 2: at(0, 2) }), '2 lossy')
  const current = at(controller.partition('t').leaderEpoch, 5)
  assert.equal(run(blackout(controller), { 1: current, 2: current, 3: { ...at(0, 20), startOffset: 10 } }), 2)
})

test('the winner must delete records even if the topic is no longer durable', () => {
  const controller = blackout(durable())
  run(controller, { 1: null, 2: null, 3: null })
  configure(controller, 't', 'flush.messages', '1000')
  const reports = { ...secondIsLongest, 3: { ...at(0, 7), startOffset: 3 } }
  assert.equal(run(controller, reports), -1)
  assert.equal(run(controller, { ...reports, 2: { ...at(0, 9), startOffset: 3 } }), 2)
})

test('the winner deletes what a damaged log of the same epoch has deleted', () => {
  const controller = blackout(durable())
  assert.equal(run(controller, { ...secondIsLongest, 3: { ...at(0, 7), startOffset: 3, isDamaged: true } }), -1)
  assert.equal(logEndsRequestField.read(controller.heartbeat(2))?.partitions[0]?.deleteBelow, 3)
})

test('an election is lossy until the leader of the previous lossy one has recovered', () => {
  for (const hasRecovered of [false, true]) {
    const controller = blackout(durable(), [1, 2])
    assert.equal(forced(controller, { 1: { isDamaged: true }, 2: at(0, 9) }), '2 lossy')
    if (hasRecovered) assert.equal(controller.alterIsr('t', [2]).errorCode, 0)
    configure(controller, '', 'odradek.unclean.recovery.enable', 'false')
    assert.equal(outcome(blackout(controller), secondIsLongest), hasRecovered ? '2 complete' : 'waits')
  }
})

test('a request to delete records is dropped when its partition changes', () => {
  for (const isChanged of [false, true]) {
    const controller = blackout(durable())
    run(controller, { ...secondIsLongest, 3: { ...at(0, 7), startOffset: 3 } })
    if (isChanged) assignDirectory(controller, 1, DIRECTORY_LOST)
    assert.equal(logEndsRequestField.read(controller.heartbeat(2))?.partitions[0]?.deleteBelow, isChanged ? undefined : 3)
  }
})

test('a wait of -1 has no limit', () => {
  const controller = blackout(durable(), [1, 2])
  configure(controller, '', 'odradek.unclean.recovery.wait.ms', '-1')
  assert.equal(outcome(controller, withoutThird), 'waits')
})

test('a broker that has registered and is still starting gets the long wait', () => {
  const controller = blackout(durable())
  const pass = controller.pass.bind(controller)
  controller.pass = (ms) => {
    controller.heartbeat(3, { offset: -1 })
    pass(ms)
  }
  assert.equal(outcome(controller, withoutThird), '2 partial late')
})

const durableCases: readonly (readonly [string, Logs, string])[] = [
  ['a damaged log loses a tie', { ...secondIsLongest, 1: { ...at(0, 9), isDamaged: true } }, '2 complete'],
  ['a damaged log does not beat an intact one', { ...secondIsLongest, 1: { ...at(0, 10), isDamaged: true } }, '2 partial'],
  ['a flipped epoch does not beat an intact log', { ...secondIsLongest, 1: at(64, 9) }, '2 partial'],
  ['a longer log with an epoch above the metadata shows that it is outdated', { ...secondIsLongest, 1: at(64, 10) }, '1 lossy'],
  ['two longer logs beat an epoch that only one log has', { ...secondIsLongest, 1: at(1, 5) }, '2 partial'],
  ['one longer log makes that epoch wait for the third replica', { 1: at(1, 5), 2: at(0, 9) }, 'waits'],
  ['an epoch that two logs have beats a longer log', { 1: at(0, 9), 2: at(1, 5), 3: at(1, 4) }, '2 complete'],
  ['a replica that cannot report is not awaited for ever', { ...secondIsLongest, 1: null }, '2 partial'],
  ['brokers with a lower min ISR prove nothing', { 1: { minIsr: 1 }, 2: { ...at(0, 9), minIsr: 1 }, 3: { minIsr: 1 } }, '2 lossy'],
  ['a winner that cannot delete records still leads', { ...secondIsLongest, 1: { ...at(0, 5), startOffset: 3 } }, '2 complete'],
]
for (const [name, logs, expected] of durableCases)
  test(`durable: ${name}`, () => assert.equal(outcome(blackout(durable()), logs), expected))
