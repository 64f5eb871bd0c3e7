import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { BrokerTransition, Contact, ChangeEntry, PartitionTransition } from '../../metadata/recent-changes.ts'
import { IncidentFold, incidentsMax, overlapMs } from './fold.ts'
import type { Figure, Incident } from './incident.ts'
import { eventsPerIncidentMax } from './incident-state.ts'

type Step = Partial<ChangeEntry> & { readonly at: number }

const broke = (agoMs: number): Contact => ({ kind: 'connectionLost', agoMs })
const broker = (id: number, type: BrokerTransition['type'], contact: Contact | null = null) => [{ id, type, contact }]

/** A state is written as its leader and ISR: `1:123`, or `-1:` for an offline partition. */
function change(before: string, after: string, topic = 't', replicas = [1, 2, 3]): PartitionTransition {
  const leaderOf = (state: string): number => Number(state.split(':')[0])
  const isrOf = (state: string): number[] => Array.from(state.split(':')[1] ?? '', Number)
  return {
    topic,
    partition: 0,
    leaderBefore: leaderOf(before),
    leader: leaderOf(after),
    isrBefore: isrOf(before),
    isr: isrOf(after),
    replicas,
  }
}

function fold(steps: readonly Step[], now = 0, isVisible?: (topic: string) => boolean): readonly Incident[] {
  const folded = new IncidentFold(isVisible)
  for (const [offset, step] of steps.entries())
    folded.apply({ offset, isFromSnapshot: false, controller: null, brokers: [], partitions: [], deletedTopics: [], ...step })
  return folded.incidents(now)
}

function only(...args: Parameters<typeof fold>): Incident {
  const [incident, ...others] = fold(...args)
  assert.ok(incident !== undefined)
  assert.deepEqual(others, [])
  return incident
}

const textOf = ({ state, ms }: Figure): string => (ms === null ? state : `${state} ${ms}`)
const figures = (it: Incident): string[] => [it.detection, it.withoutLeader, it.fullSync].map(textOf)

const lost = (contact: Contact | null): Step => ({
  at: 1_000,
  brokers: broker(1, 'fenced', contact),
  partitions: [change('1:123', '2:23')],
})
const returns: readonly Step[] = [
  { at: 5_000, brokers: broker(1, 'registered') },
  { at: 5_200, brokers: broker(1, 'unfenced') },
  { at: 5_500, partitions: [change('2:23', '2:231')] },
]

const slowDisk = { broker: 1, cause: 'slow-disk', subject: '/d', figureMs: 60, peersMs: 2, outcome: 'demoted' } as const

describe('incidents', () => {
  test('a demotion is one incident that names its cause, whether the finding or the metadata arrives first', () => {
    const found: Step = { at: 1_000, fitness: { broker: 1, degradation: slowDisk } }
    const moved: Step = { at: 1_000, partitions: [change('1:123', '2:123')] }
    const shrunk: Step = { at: 1_000, partitions: [change('2:123', '2:23')] }
    const recovery: Step[] = [
      { at: 9_000, fitness: { broker: 1, degradation: null } },
      { at: 9_500, partitions: [change('2:23', '2:231')] },
    ]
    for (const position of [0, 1, 2]) {
      const steps = [moved, shrunk].toSpliced(position, 0, found)
      assert.match(only(steps).summary, /^Broker 1 has a slow disk.* \/d .*60 ms.*1 partition moved\. Broker 1 is still degraded\.$/)
      const { title, phases, endedAt } = only([...steps, ...recovery])
      assert.deepEqual([title, phases.map((it) => it.type), endedAt], ['Broker 1 degraded', ['degraded', 'catchingUp'], 9_500])
    }
  })

  test('a degraded broker that is not demoted has an incident, which lasts until it recovers', () => {
    const found: Step = { at: 1_000, fitness: { broker: 1, degradation: { ...slowDisk, outcome: 'needed' } } }
    const { endedAt, brokers, fullSync, events } = only([found])
    assert.deepEqual([endedAt, brokers, fullSync.state, events[0]?.metadataOffset], [null, [1], 'none', null])
    assert.match(events[0]?.text ?? '', /not demoted/)
    assert.equal(only([found, { at: 2 * overlapMs, fitness: { broker: 1, degradation: null } }]).endedAt, 2 * overlapMs)
  })

  test('a lost broker has its figures, phases and events', () => {
    const incident = only([lost(broke(20)), ...returns])
    assert.deepEqual(figures(incident), ['measured 20', 'measured 20', 'measured 4520'])
    assert.equal(
      incident.summary,
      'The controller fenced broker 1. Leadership of 1 partition moved. The affected replicas are in sync again.',
    )
    assert.deepEqual(
      incident.phases.map((it) => `${it.type} ${it.fromMs}-${it.toMs}`),
      ['undetected 0-20', 'brokerDown 20-4020', 'catchingUp 4020-4520'],
    )
    assert.deepEqual(
      incident.events.map((it) => `${it.offsetMs} ${it.type}`),
      ['0 connectionLost', '20 fenced', '20 leaderElected', '20 isrShrunk', '4020 registered', '4220 unfenced', '4520 isrExpanded'],
    )
  })

  test('the figures say how well the failure was observed', () => {
    assert.deepEqual(figures(only([lost(null), ...returns])), ['unknown', 'unknown', 'atLeast 4500'])
    assert.deepEqual(figures(only([lost({ kind: 'lastMessage', agoMs: 900 }), ...returns])), ['atMost 900', 'atMost 900', 'atMost 5400'])
    assert.deepEqual(figures(only([lost(broke(20))], 3_000)), ['measured 20', 'measured 20', 'ongoing 2020'])
    const skipped: Step = { at: 9_000, isFromSnapshot: true, brokers: broker(1, 'unfenced'), partitions: [change('2:23', '2:231')] }
    assert.deepEqual(figures(only([lost(broke(20)), skipped])), ['measured 20', 'unknown', 'unknown'])
  })

  test('overlapping failures are one incident, and an offline partition counts from the failure of its last leader', () => {
    const steps: Step[] = [
      lost(broke(20)),
      { at: 2_000, brokers: broker(3, 'controlledShutdown'), partitions: [change('2:23', '2:2')] },
      { at: 3_000, brokers: broker(2, 'fenced', broke(30)), partitions: [change('2:2', '-1:')] },
    ]
    assert.deepEqual(figures(only(steps, 4_000)), ['measured 20', 'ongoing 1030', 'ongoing 3020'])
    const incident = only([...steps, { at: 6_000, brokers: broker(2, 'unfenced'), partitions: [change('-1:', '2:2')] }])
    assert.deepEqual([incident.title, textOf(incident.withoutLeader), incident.endedAt], ['Brokers 1 and 2 lost', 'measured 3030', null])
    assert.match(incident.summary, /Brokers 1 and 3 are still down\.$/)
  })

  test("a controller election absorbs the fencing of the old controller's broker, but not that of another broker", () => {
    const elected = (previousId: number): Step => ({ at: 990, controller: { epoch: 2, id: 2, previousId } })
    assert.equal(only([elected(1)]).kind, 'controllerChange')
    assert.equal(only([elected(1), lost(broke(50))]).startedAt, 950)
    assert.equal(fold([elected(3), lost(broke(50))]).length, 2)
  })

  test('a failure that is fenced only after a late election is a lost quorum, and its partitions are offline from the failure', () => {
    const steps = (after: string): Step[] => [
      { at: 28_000, controller: { epoch: 2, id: 3, previousId: 3 } },
      { at: 28_200, brokers: broker(1, 'replaced', broke(27_200)), partitions: [change('1:1', after)] },
      { at: 29_700, brokers: broker(1, 'unfenced'), partitions: [change(after, '1:1')] },
    ]
    const phases = (it?: Incident) => it?.phases.map(({ type, fromMs, toMs }) => `${type} ${fromMs}-${toMs}`)
    const [offline] = fold(steps('-1:'))
    assert.deepEqual([offline?.withoutQuorum?.ms, offline?.withoutLeader.ms, phases(offline)], [27_000, 28_700, ['offline 0-28700']])
    assert.match(offline?.summary ?? '', /^The metadata quorum was lost/)
    const [moved] = fold(steps('3:3'))
    assert.deepEqual([moved?.withoutLeader.ms, phases(moved)?.[0]], [27_200, 'offline 0-27200'])
    assert.equal(only([{ at: 990, controller: { epoch: 2, id: 2, previousId: 1 } }, lost(broke(900))]).withoutQuorum, undefined)
  })

  test('a slow follower and a preferred leader election are incidents of their own', () => {
    const incidents = fold([
      { at: 1_000, partitions: [change('2:123', '2:12')] },
      { at: 3_000, partitions: [change('2:12', '2:123')] },
      { at: 4_000, partitions: [change('2:123', '1:123')] },
    ])
    assert.deepEqual(
      incidents.map((it) => [it.title, ...figures(it)]),
      [
        ['Leader change', 'none', 'none', 'none'],
        ['Broker 3 out of sync', 'unknown', 'none', 'measured 2000'],
      ],
    )
  })

  test('a deleted topic, a reassignment and an unregistration end the wait for a replica', () => {
    const unfenced = returns.slice(0, 2)
    assert.equal(only([lost(null), ...unfenced, { at: 7_000, deletedTopics: ['t'] }]).endedAt, 7_000)
    assert.equal(only([lost(null), ...unfenced, { at: 7_000, partitions: [change('2:23', '2:23', 't', [2, 3])] }]).endedAt, 7_000)
    assert.equal(only([lost(null), { at: 7_000, brokers: broker(1, 'unregistered') }]).endedAt, 7_000)
  })

  test('a broker that stays down does not absorb later failures, and its return still ends its incident', () => {
    const later = 2 * overlapMs
    const incidents = fold([
      lost(null),
      { at: later, brokers: broker(4, 'fenced') },
      ...returns.map((it) => ({ ...it, at: it.at + later })),
    ])
    assert.deepEqual(
      incidents.map((it) => [it.title, it.endedAt]),
      [
        ['Broker 4 lost', null],
        ['Broker 1 lost', later + 5_500],
      ],
    )
  })

  test('a hidden topic appears in no event or count', () => {
    const step = { ...lost(null), partitions: [change('1:123', '2:23'), change('1:1', '-1:', 'secret')] }
    assert.deepEqual(
      fold([step], 0, (topic) => topic !== 'secret'),
      fold([lost(null)]),
    )
  })

  test('a controller with a slower clock causes no negative time', () => {
    assert.equal(only([lost(null), ...returns.map((it) => ({ ...it, at: 10 }))]).fullSync.ms, 0)
  })

  test('incidents and events are bounded, and open incidents are kept', () => {
    const flaps = (from: number): Step[] =>
      Array.from({ length: 2 * incidentsMax }, (_, index) => [
        { at: from + index, partitions: [change('2:23', '2:2', 'u')] },
        { at: from + index, partitions: [change('2:2', '2:23', 'u')] },
      ]).flat()
    const incidents = fold([lost(null), ...flaps(2 * overlapMs)])
    assert.deepEqual([incidents.length, incidents.at(-1)?.title], [incidentsMax, 'Broker 1 lost'])
    const { events, omittedEvents } = only([lost(null), ...flaps(2_000)])
    assert.deepEqual([events.length, events.length + omittedEvents], [eventsPerIncidentMax, 3 + 4 * incidentsMax])
  })
})
