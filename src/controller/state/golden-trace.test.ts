import { test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import type { TestController } from './fixture.test.ts'
import { ControllerTrace } from './trace-fixture.test.ts'

/** Brokers 1 to 4, and topic t with one partition on 1, 2 and 3. Broker 1 is the leader, and `min.insync.replicas` is 2. */
const withTopic = (): ControllerTrace =>
  // A durable topic also records its last ISR, which `eligible-leaders.test.ts` covers.
  ControllerTrace.of([1, 2, 3, 4], (controller) => controller.createTopic('t', [[1, 2, 3]], { 'flush.messages': '1000' }))

function alterIsr(trace: ControllerTrace, text: string, isr: readonly number[], options?: Parameters<TestController['alterIsr']>[2]): void {
  trace.step(text, () => errorName(trace.controller.alterIsr('t', isr, options).errorCode ?? -1))
}

function reassign(trace: ControllerTrace, text: string, replicas: readonly number[] | null): void {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
  trace.step(text, () =>
    errorName(trace.controller.call('alterPartitionReassignments', { topics }).responses[0]?.partitions[0]?.errorCode ?? -1),
  )
}

test('Golden trace of a broker that registers, catches up and restarts', () => {
  const trace = ControllerTrace.of([1])
  trace.register('2 registers with the id of another cluster', 2, { cluster: 'BBBBBBBBBBBBBBBBBBBBBA' })
  trace.register('2 registers', 2)
  const firstEpoch = trace.controller.epochs.get(2) ?? -1
  trace.heartbeat('2 has not replayed its registration', 2, { offset: firstEpoch - 1 })
  trace.heartbeat('2 has replayed it, but is still loading its logs', 2, { wantFence: true })
  trace.heartbeat('2 is ready', 2)
  trace.register('a second process registers as 2', 2)
  trace.pass('the first process misses three heartbeats', 600, { 1: 200 })
  trace.register('the second process registers again', 2)
  trace.heartbeat('the first process sends a heartbeat', 2, { epoch: firstEpoch })
  trace.heartbeat('the second process is ready', 2)
  trace.assertText(`
> 0 ms: 2 registers with the id of another cluster
  < INCONSISTENT_CLUSTER_ID
> 0 ms: 2 registers
  log: register broker 2
  < broker epoch 6
> 0 ms: 2 has not replayed its registration
  < fenced
> 0 ms: 2 has replayed it, but is still loading its logs
  < fenced
> 0 ms: 2 is ready
  log: unfence broker 2
  < unfenced
> 0 ms: a second process registers as 2
  < DUPLICATE_BROKER_REGISTRATION
> 0 ms: the first process misses three heartbeats
> 600 ms: the second process registers again
  log: register broker 2
  < broker epoch 8
> 600 ms: the first process sends a heartbeat
  < STALE_BROKER_EPOCH
> 600 ms: the second process is ready
  log: unfence broker 2
  < unfenced
`)
})

test('Golden trace of topic creation', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  const create = (text: string, name: string, numPartitions: number, replicationFactor: number): void => {
    const topics = [{ name, numPartitions, replicationFactor, assignments: [], configs: [{ name: 'retention.ms', value: '1000' }] }]
    trace.step(text, () => errorName(trace.controller.call('createTopics', { topics }).topics[0]?.errorCode ?? -1))
  }
  create('create t with three partitions, so each broker leads one', 't', 3, 3)
  create('create t again', 't', 3, 3)
  create('create u with more replicas than brokers', 'u', 1, 4)
  trace.refuseConnection('3 is killed', 3)
  create('create u with three replicas; the fenced broker gets one, outside the ISR', 'u', 1, 3)
  trace.assertText(`
> 0 ms: create t with three partitions, so each broker leads one
  log: set retention.ms=1000
  log: create topic t
  log: t-0 leader 3, ISR [3 1 2], replicas [3 1 2]
  log: t-1 leader 1, ISR [1 2 3], replicas [1 2 3]
  log: t-2 leader 2, ISR [2 3 1], replicas [2 3 1]
  < NONE
> 0 ms: create t again
  < TOPIC_ALREADY_EXISTS
> 0 ms: create u with more replicas than brokers
  < INVALID_REPLICATION_FACTOR
> 0 ms: 3 is killed
  log: t-0 leader 1, ISR [1 2]
  log: t-1 ISR [1 2]
  log: t-2 ISR [2 1]
  log: fence broker 3
> 0 ms: create u with three replicas; the fenced broker gets one, outside the ISR
  log: set retention.ms=1000
  log: create topic u
  log: u-0 leader 1, ISR [1 2], replicas [1 2 3]
  < NONE
`)
})

test('Golden trace of elections as the replicas fail one after another', () => {
  const trace = withTopic()
  trace.refuseConnection('the leader is killed', 1)
  trace.pass('the new leader is silent; below min ISR it stays eligible', 1_400, { 3: 200, 4: 200 })
  trace.refuseConnection('the last ISR member is killed', 3)
  trace.register('1 restarts, and may have lost data', 1)
  trace.heartbeat('1 is ready, but may lack acknowledged records', 1)
  trace.heartbeat('2 returns, and is eligible', 2)
  alterIsr(trace, '1 has caught up', [2, 1])
  trace.step('elect the preferred leader', () => {
    const request = { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }] }
    return errorName(trace.controller.call('electLeaders', request).replicaElectionResults[0]?.partitionResult[0]?.errorCode ?? -1)
  })
  trace.assertText(`
> 0 ms: the leader is killed
  log: t-0 leader 2, ISR [2 3]
  log: fence broker 1
> 0 ms: the new leader is silent; below min ISR it stays eligible
  log at 1300 ms: t-0 leader 3, ISR [3], ELR [2]
  log at 1300 ms: fence broker 2
> 1400 ms: the last ISR member is killed
  log: t-0 no leader, ISR [], ELR [2 3]
  log: fence broker 3
> 1400 ms: 1 restarts, and may have lost data
  log: register broker 1
  log: skip to producer id 10000000
  < broker epoch 21
> 1400 ms: 1 is ready, but may lack acknowledged records
  log: unfence broker 1
  < unfenced
> 1400 ms: 2 returns, and is eligible
  log: unfence broker 2
  log: t-0 leader 2, ISR [2], ELR [3]
  < unfenced
> 1400 ms: 1 has caught up
  log: t-0 ISR [2 1], ELR []
  < NONE
> 1400 ms: elect the preferred leader
  log: t-0 leader 1
  < NONE
`)
})

test('Golden trace of ISR changes that the leader proposes', () => {
  const trace = withTopic()
  alterIsr(trace, 'the leader removes 3', [1, 2])
  alterIsr(trace, 'a delayed proposal has the previous partition epoch', [1, 3], { partitionEpoch: 0 })
  alterIsr(trace, 'follower 2 proposes an ISR', [2], { leader: 2 })
  const oldEpoch = trace.controller.epochs.get(3) ?? -1
  trace.refuseConnection('3 is killed', 3)
  alterIsr(trace, 'the leader adds 3, which is fenced', [1, 2, 3])
  trace.register('3 restarts, and may have lost data', 3)
  trace.heartbeat('3 is ready', 3)
  alterIsr(trace, 'the leader adds 3 because of a fetch from before the restart', [1, 2, 3], { memberEpochs: { 3: oldEpoch } })
  alterIsr(trace, 'the leader adds 3 with its new broker epoch', [1, 2, 3])
  trace.assertText(`
> 0 ms: the leader removes 3
  log: t-0 ISR [1 2]
  < NONE
> 0 ms: a delayed proposal has the previous partition epoch
  < INVALID_UPDATE_VERSION
> 0 ms: follower 2 proposes an ISR
  < INVALID_REQUEST
> 0 ms: 3 is killed
  log: fence broker 3
> 0 ms: the leader adds 3, which is fenced
  < INELIGIBLE_REPLICA
> 0 ms: 3 restarts, and may have lost data
  log: register broker 3
  log: skip to producer id 10000000
  < broker epoch 17
> 0 ms: 3 is ready
  log: unfence broker 3
  < unfenced
> 0 ms: the leader adds 3 because of a fetch from before the restart
  < INELIGIBLE_REPLICA
> 0 ms: the leader adds 3 with its new broker epoch
  log: t-0 ISR [1 2 3]
  < NONE
`)
})

test('Golden trace of a cancelled reassignment, and of one that replaces the leader', () => {
  const trace = withTopic()
  reassign(trace, 'move the replica on 3 to 4', [1, 2, 4])
  reassign(trace, 'cancel the move', null)
  reassign(trace, 'move the replica on 1 to 4', [4, 2, 3])
  alterIsr(trace, '4 has caught up, which completes the move', [1, 2, 3, 4])
  reassign(trace, 'cancel the move', null)
  trace.assertText(`
> 0 ms: move the replica on 3 to 4
  log: t-0 replicas [1 2 4 3], adding [4], removing [3]
  < NONE
> 0 ms: cancel the move
  log: t-0 leader 1, replicas [1 2 3], adding [], removing []
  < NONE
> 0 ms: move the replica on 1 to 4
  log: t-0 replicas [4 2 3 1], adding [4], removing [1]
  < NONE
> 0 ms: 4 has caught up, which completes the move
  log: t-0 leader 4, ISR [2 3 4], replicas [4 2 3], adding [], removing []
  < NEW_LEADER_ELECTED
> 0 ms: cancel the move
  < NO_REASSIGNMENT_IN_PROGRESS
`)
})

test('Golden trace of a controlled shutdown', () => {
  const trace = withTopic()
  trace.heartbeat('the leader asks to shut down', 1, { wantShutDown: true })
  alterIsr(trace, 'the new leader adds 1, which still fetches', [2, 3, 1])
  trace.heartbeat('2 has replayed the new leader', 2)
  trace.heartbeat('3 has replayed it', 3)
  trace.heartbeat('1 asks again, but 4 would still send clients to it', 1, { wantShutDown: true })
  trace.heartbeat('4 has replayed it', 4)
  trace.heartbeat('1 asks again', 1, { wantShutDown: true })
  trace.assertText(`
> 0 ms: the leader asks to shut down
  log: t-0 leader 2, ISR [2 3]
  log: begin controlled shutdown of broker 1
  < unfenced
> 0 ms: the new leader adds 1, which still fetches
  < INELIGIBLE_REPLICA
> 0 ms: 2 has replayed the new leader
  < unfenced
> 0 ms: 3 has replayed it
  < unfenced
> 0 ms: 1 asks again, but 4 would still send clients to it
  < unfenced
> 0 ms: 4 has replayed it
  < unfenced
> 0 ms: 1 asks again
  log: fence broker 1
  < should shut down
`)
})
