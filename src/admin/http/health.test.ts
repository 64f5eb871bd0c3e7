import assert from 'node:assert/strict'
import test from 'node:test'
import { type BrokerHealth, type ControllerHealth, evaluate, healthChecks, type NodeHealth } from './health.ts'

const broker: BrokerHealth = {
  state: 'running',
  hasSession: true,
  isIsolated: false,
  isBlocked: false,
  outOfSync: { count: 0, partitions: [] },
  offlineDirectories: 0,
}
const controller: ControllerHealth = { leaderId: 2, hasJoined: true, isCaughtUp: true, isVoter: true }
const voters = (...lags: number[]) => lags.map((lag, at) => ({ id: at + 1, logEndOffset: 7, lastCaughtUpAt: 10_000 - lag }))
const healthy: NodeHealth = {
  nodeId: 1,
  hasStarted: true,
  isStopping: false,
  broker,
  controller,
  voters: voters(100, 0, 100),
  voterLagMsMax: 1_000,
  mayNameTopics: true,
}
const behind = { ...broker, outOfSync: { count: 12, partitions: ['payroll-0'] } }

/** The codes of each failing check. */
function failures(changes: Partial<NodeHealth>): Record<string, string> {
  const all = healthChecks.map((check) => [check, evaluate(check, { ...healthy, ...changes }).map((it) => it.code)] as const)
  return Object.fromEntries(all.filter(([, codes]) => codes.length > 0).map(([check, codes]) => [check, codes.join()]))
}

const cases: readonly (readonly [string, Partial<NodeHealth>, Record<string, string>])[] = [
  ['a healthy combined node', {}, {}],
  ['a healthy broker', { controller: null, voters: [] }, {}],
  ['a healthy controller', { broker: null }, {}],
  [
    'a starting node',
    { hasStarted: false, broker: null, controller: 'unresponsive' },
    { started: 'starting', ready: 'starting', 'in-sync': 'starting', quorum: 'starting' },
  ],
  ['a node that shuts down', { isStopping: true }, { ready: 'shutting-down', 'in-sync': 'shutting-down' }],
  ['an isolated broker', { broker: { ...broker, isIsolated: true } }, { ready: 'broker-isolated', 'in-sync': 'broker-isolated' }],
  ...[false, true].map(
    (hasStarted) =>
      [
        `a broker that is held ${hasStarted ? 'after' : 'during'} its start`,
        { hasStarted, broker: { ...broker, state: 'starting', isBlocked: true } },
        { ready: 'metadata-conflict', 'in-sync': 'metadata-conflict' },
      ] as const,
  ),
  ['a fenced broker', { broker: { ...broker, state: 'fenced' } }, { ready: 'broker-fenced', 'in-sync': 'broker-fenced' }],
  ['a broker outside an ISR', { broker: behind }, { 'in-sync': 'replicas-out-of-sync' }],
  [
    'a failed disk with replicas',
    { broker: { ...behind, offlineDirectories: 1 } },
    { 'in-sync': 'replicas-out-of-sync,log-directory-offline' },
  ],
  ['a failed disk whose replicas were reassigned', { broker: { ...broker, offlineDirectories: 1 } }, {}],
  [
    'a broker that is cut off from the controllers',
    { controller: null, broker: { ...broker, hasSession: false } },
    { 'in-sync': 'no-controller-session' },
  ],
  ['a combined node whose controller lags', { controller: { ...controller, isCaughtUp: false } }, { 'in-sync': 'metadata-behind' }],
  [
    'a controller that has not replayed the log',
    { broker: null, controller: { ...controller, hasJoined: false } },
    { ready: 'metadata-behind', 'in-sync': 'metadata-behind' },
  ],
  [
    'a controller that has lost its leader',
    { broker: null, controller: { ...controller, leaderId: -1, isCaughtUp: false } },
    { 'in-sync': 'no-quorum-leader', quorum: 'no-quorum-leader' },
  ],
  [
    'a stalled controller thread',
    { controller: 'unresponsive' },
    { 'in-sync': 'controller-unresponsive', quorum: 'controller-unresponsive' },
  ],
  ['one of three voters, while another lags', { voters: voters(0, 0, 1_001) }, { quorum: 'quorum-critical' }],
  ['one of three voters, while another has never fetched', { voters: voters(0, 0, 10_001) }, { quorum: 'quorum-critical' }],
  ['the voter that the others see as lagging', { voters: voters(5_000, 0, 0) }, {}],
  ['one of five voters, while another lags', { voters: voters(0, 0, 0, 0, 5_000) }, {}],
  ['one of four voters, while another lags', { voters: voters(0, 0, 0, 5_000) }, { quorum: 'quorum-critical' }],
  ['the only voter', { voters: voters(0) }, { quorum: 'quorum-critical' }],
  ['a voter whose leader does not respond', { voters: { problem: 'timed out' } }, { quorum: 'quorum-unknown' }],
  ['an observer, or a controller over ZooKeeper', { controller: { ...controller, isVoter: false }, voters: [] }, {}],
]
for (const [name, changes, expected] of cases) test(name, () => assert.deepEqual(failures(changes), expected))

test('reasons name partitions only where that is allowed', () => {
  const body = (mayNameTopics: boolean): string => JSON.stringify(evaluate('in-sync', { ...healthy, broker: behind, mayNameTopics }))
  assert.match(body(true), /"count":12,"partitions":\["payroll-0"]/)
  assert.match(body(false), /"count":12/)
  assert.doesNotMatch(body(false), /payroll/)
})
