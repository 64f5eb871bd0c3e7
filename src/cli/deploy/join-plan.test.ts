import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerState, PartitionState } from '../../admin/health/cluster-state.ts'
import { isHarmless } from '../../admin/loss/record-loss.ts'
import type { QuorumReplica } from '../../admin/quorum.ts'
import type { ClusterDescription, NodeDescription } from './description.ts'
import { type JoinRequest, type LiveCluster, livenessOf, nextStep, planJoin, replacementLoss, withNode, withoutNode } from './join-plan.ts'

const initial = (id: number): NodeDescription => ({
  id,
  host: `h${id}`,
  roles: ['broker', 'controller'],
  rack: null,
  directoryId: `disk-${id}`,
  isInitialVoter: true,
})
const description: ClusterDescription = {
  version: 1,
  clusterId: 'cluster',
  isSecure: true,
  ports: { client: 9092, controller: 9093, internal: 9094, http: 9644, schemaRegistry: null },
  dataDirectory: '/data',
  settings: {},
  publicCa: null,
  initialControllers: '',
  credentials: [],
  nodes: [1, 2, 3].map(initial),
}

function replica(id: number, lastFetchAgoMs: number | null = 100, directoryId = `disk-${id}`): QuorumReplica {
  const isCaughtUp = lastFetchAgoMs !== null && lastFetchAgoMs < 3_000
  return { id, directoryId, logEndOffset: 1, lag: 0, lastFetchAgoMs, lastCaughtUpAgoMs: lastFetchAgoMs, isCaughtUp, endpoints: [] }
}

function broker(id: number, changes: Partial<BrokerState> = {}): BrokerState {
  return { id, address: `h${id}:9092`, rack: null, isFenced: false, failure: null, directories: [], ...changes }
}

/** Nodes 1 and 2 run. By default, node 3 has been dead for a minute. */
function live({
  third = broker(3, { isFenced: true }),
  voters = [replica(3, 60_000)],
  observers = [] as QuorumReplica[],
} = {}): LiveCluster {
  return { brokers: [broker(1), broker(2), third], partitions: [], quorum: { voters: [replica(1), replica(2), ...voters], observers } }
}

const plan = (request: JoinRequest, from = description, cluster = live()) => planJoin(from, cluster, request, 'new-disk')
const successor = plan({ host: 'h9', replace: 3 }).node
const started = replica(3, 100, 'new-disk')

test('a new node gets an id that neither the description nor the cluster knows, and keeps it when the command is repeated', () => {
  const { kind, node } = plan({ host: 'h9' }, description, live({ observers: [replica(4)] }))
  assert.deepEqual([kind, node.id, node.roles, node.isInitialVoter], ['add', 5, ['broker'], false])
  const after = withNode(description, node)
  assert.deepEqual(plan({ host: 'h9' }, after), { kind: 'resume', node })
  assert.throws(() => plan({ host: 'h9', role: 'both' }, after), /already node 5 .*--cancel/)
  assert.deepEqual(withoutNode(after, live(), node), description)
})

test('the host of a removed node joins again under a new id', () => {
  const { kind, node } = plan({ host: 'h4' }, withNode(description, initial(4)))
  assert.deepEqual([kind, node.id], ['add', 5])
})

test('a join is refused for a host in use, an unknown id, and a missing or invalid rack', () => {
  assert.throws(() => plan({ host: 'h1', replace: 3 }), /h1 is already the host of node 1/)
  assert.throws(() => plan({ host: 'h7' }, description, live({ third: broker(7) })), /h7 is already the host of node 7/)
  assert.throws(() => plan({ host: 'h9', replace: 8 }), /no node 8/)
  assert.throws(() => plan({ host: 'h9' }, description, live({ third: broker(3, { rack: 'a' }) })), /Pass --rack/)
  assert.throws(() => plan({ host: 'h9', rack: 'a\nb' }), /not the name of a rack/)
})

test('a replacement on the same host is resumed while it is pending or runs, and replaced again once it has died', () => {
  const request = { host: 'h3', replace: 3 }
  const { node } = plan(request)
  assert.deepEqual([node.id, node.directoryId, node.isInitialVoter, node.replaced], [3, 'new-disk', false, initial(3)])
  const [pending, finished] = [withNode(description, node), withNode(description, { ...node, isJoining: false })]
  const died = live({ voters: [replica(3, 60_000, 'new-disk')] })
  assert.equal(plan(request, pending).kind, 'resume')
  assert.equal(plan(request, finished, live({ voters: [started] })).kind, 'resume')
  assert.equal(plan(request, pending, died).kind, 'replace')
  assert.equal(plan(request, finished, died).kind, 'replace')
})

test('a node is dead only when it is fenced and has been silent for long enough', () => {
  const kindOf = (cluster: LiveCluster, watchedMs = 0) => livenessOf(3, cluster, watchedMs, 30_000).kind
  assert.equal(kindOf(live()), 'dead')
  assert.equal(kindOf(live({ third: broker(3) })), 'alive')
  assert.equal(kindOf(live({ third: broker(3, { failure: 'timed out' }) })), 'uncertain')
  assert.equal(kindOf(live({ voters: [replica(3, 400)] })), 'uncertain')
  assert.equal(kindOf(live({ voters: [replica(3, 400)] }), 1_000), 'alive', 'it is fenced, but has fetched during the watch')
  assert.equal(kindOf(live({ observers: [started] }), 1_000), 'alive', 'another disk runs under its id')
  assert.equal(kindOf(live({ voters: [replica(3, null)] }), 29_000), 'uncertain', 'a new leader knows no earlier fetch')
  assert.equal(kindOf(live({ voters: [replica(3, null)] }), 30_000), 'dead')
})

test('records are at risk only where no other replica is in the ISR', () => {
  const partition = (topic: string, replicas: number[], isr: number[]): PartitionState => ({
    topic,
    partition: 0,
    leader: -1,
    replicas,
    isr,
    adding: [],
    removing: [],
    bytes: 0,
  })
  const safe = [partition('copied', [1, 3], [1]), partition('elsewhere', [2], [])]
  assert.ok(isHarmless(replacementLoss(3, { ...live(), partitions: safe })))
  const partitions = [...safe, partition('single', [3], [3]), partition('last', [1, 3], [])]
  assert.deepEqual(replacementLoss(3, { ...live(), partitions }).uncounted, ['single-0', 'last-0'])
})

test('the dead voter is swapped only after its successor has caught up, from whichever step a command was interrupted at', () => {
  assert.equal(nextStep(successor, live()).kind, 'wait')
  assert.deepEqual(nextStep(successor, live({ observers: [started] })), { kind: 'remove-voter', directoryId: 'disk-3' })
  assert.equal(nextStep(successor, live({ voters: [], observers: [started] })).kind, 'add-voter')
  assert.equal(nextStep(successor, live({ voters: [started] })).kind, 'sync')
  assert.equal(nextStep({ ...successor, roles: ['broker'] }, live({ voters: [], observers: [started] })).kind, 'sync')
})

test('a voter that returns during its replacement is not removed, and the join can be cancelled until the successor runs', () => {
  assert.match(JSON.stringify(nextStep(successor, live({ voters: [replica(3)], observers: [started] }))), /another disk.*on h3/)
  const pending = withNode(description, successor)
  assert.deepEqual(withoutNode(pending, live({ voters: [replica(3)] }), successor), description)
  assert.throws(() => withoutNode(pending, live({ observers: [started] }), successor), /already joined/)
})

test('a replacement that only the cluster knows as finished cannot be cancelled, and gets a new disk after its death', () => {
  const node: NodeDescription = { ...successor, roles: ['broker'] }
  const [from, pending] = [withNode(description, node), live({ voters: [] })]
  const finished = { ...pending, removed: ['3:disk-3'] }
  assert.deepEqual(withoutNode(from, pending, node), description)
  assert.throws(() => withoutNode(from, finished, node), /already joined/)
  assert.deepEqual(
    [pending, finished].map((it) => plan({ host: 'h9', replace: 3 }, from, it).kind),
    ['resume', 'replace'],
  )
})
