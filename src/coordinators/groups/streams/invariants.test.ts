import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { checkKafkaCanLoad } from '../../../sim/groups/kafka-loading.ts'
import { running, StreamsHarness } from './fixture.test.ts'
import { compareText } from './tasks.ts'

const seeds = 25
const stepsPerSeed = 150

/** A stream thread as it sees itself. It starts and promotes tasks at once, and stops revoked ones at some later step. */
interface Client {
  readonly instanceId: string | null
  memberId: string
  processId: string
  epoch: number
  runs: { active: number[]; standby: number[] }
  assigned: { active: number[]; standby: number[] }
}

function reset(client: Client): void {
  Object.assign(client, { epoch: 0, runs: { active: [], standby: [] }, assigned: { active: [], standby: [] } })
}

function beat(h: StreamsHarness, client: Client, isResponseLost: boolean): void {
  const { memberId, instanceId, processId, epoch, runs } = client
  const response =
    epoch === 0 ? h.join(memberId, { processId, instanceId }) : h.heartbeat(memberId, epoch, running(runs.active, runs.standby))
  if (isResponseLost) return
  if (response.error === 'FENCED_MEMBER_EPOCH' || response.error === 'UNKNOWN_MEMBER_ID') return reset(client)
  assert.equal(response.error, 'NONE', response.errorMessage ?? '')
  assert.ok(response.memberEpoch >= epoch)
  client.epoch = response.memberEpoch
  if (response.active === null || response.standby === null) return
  client.assigned = { active: response.active, standby: response.standby }
  client.runs = {
    active: [...new Set([...runs.active, ...response.active])],
    standby: [...new Set([...runs.standby.filter((it) => !client.assigned.active.includes(it)), ...response.standby])],
  }
}

function assertDistinct(tasks: readonly number[], what: string): void {
  assert.equal(new Set(tasks).size, tasks.length, what)
}

/** A removed member may still run tasks, but its commits are refused. */
function check(h: StreamsHarness, clients: readonly Client[]): void {
  const { group } = h
  const live = clients.filter((it) => group.members.has(it.memberId))
  assertDistinct(
    live.flatMap((it) => it.runs.active),
    'an active task has two owners',
  )
  for (const { processId } of live) {
    const threads = live.filter((it) => it.processId === processId)
    assertDistinct(
      threads.flatMap((it) => [...new Set([...it.runs.active, ...it.runs.standby])]),
      'two threads of a process have the same task',
    )
  }
  assert.ok(group.groupEpoch >= group.assignmentEpoch)
  for (const { current } of group.members.values()) assert.ok(current.memberEpoch <= group.assignmentEpoch)
}

function snapshot({ group }: StreamsHarness) {
  const members = [...group.members.values()].sort((a, b) => compareText(a.memberId, b.memberId))
  return [members, new Map(group.targets), group.metadata, group.topology, group.assignmentEpoch, group.stateName]
}

/** A static member returns under a new id, possibly in another process. */
function restart(h: StreamsHarness, random: Prng, client: Client): void {
  const { memberId, instanceId } = client
  h.heartbeat(memberId, -2, { instanceId })
  reset(client)
  client.memberId = `${memberId}+`
  client.processId = `p${random.below(3)}`
}

function step(h: StreamsHarness, random: Prng, clients: readonly Client[]): void {
  const client = random.pick(clients)
  const roll = random.below(100)
  if (roll < 55) beat(h, client, roll < 8)
  else if (roll < 62 && client.instanceId !== null) restart(h, random, client)
  else if (roll < 75) client.runs = client.assigned
  else if (roll < 86) h.advance(random.below(6_000))
  else if (roll < 90) {
    h.heartbeat(client.memberId, -1)
    reset(client)
  } else if (roll < 93) h.config.numStandbyReplicas = random.below(3)
  else if (roll < 96) {
    const name = random.pick(['orders', 'changelog'])
    h.setTopic(name, Math.min(h.cluster.topics.get(name)?.partitionCount ?? 0, 5) + 1)
  } else {
    const before = snapshot(h)
    h.failOver(roll < 98)
    assert.deepEqual(snapshot(h), before)
  }
}

test('under lost responses, restarts, expiry and failover, no task has two owners, replay gives the same state, and the group converges', () => {
  for (let seed = 1; seed <= seeds; seed++) {
    const random = new Prng(seed)
    const h = new StreamsHarness({ initialRebalanceDelayMs: random.pick([0, 3_000]), assignmentIntervalMs: random.pick([0, 1_000]) })
    const clients = Array.from({ length: 5 }, (_, i): Client => {
      const none = { active: [], standby: [] }
      return { memberId: `m${i}`, instanceId: i < 3 ? `i${i}` : null, processId: `p${i % 3}`, epoch: 0, runs: none, assigned: none }
    })
    try {
      beat(h, random.pick(clients), false)
      for (let i = 0; i < stepsPerSeed; i++) {
        step(h, random, clients)
        check(h, clients)
      }
      h.setTopic('orders', 6)
      h.setTopic('changelog', 6)
      for (let round = 0; round < 10; round++) {
        for (const client of clients) {
          client.runs = client.assigned
          beat(h, client, false)
          check(h, clients)
        }
        h.advance(1_000)
      }
      assert.equal(h.group.stateName, 'Stable')
      checkKafkaCanLoad(h.log)
      assert.deepEqual(
        clients.flatMap((it) => it.runs.active).sort((a, b) => a - b),
        [0, 1, 2, 3, 4, 5],
      )
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
})
