import { list } from './steps.mjs'
import {
  advance,
  awaitTopic,
  coordinatorCatchesUp,
  createTopic,
  internal,
  owning,
  reportsOtherTasks,
  sbeat,
  sdescribe,
  sjoin,
  topology,
} from './streams-steps.mjs'

const joinWith = (parts, body = {}, step = {}) => sjoin({ topology: topology(parts), ...body }, step)
const copartitioned = (sourceTopics, repartitionSourceTopics = []) => ({ copartitionGroups: [{ sourceTopics, repartitionSourceTopics }] })
const t2 = { sourceTopics: ['t2'] }
const clearError = { differs: 'Kafka responds with UNKNOWN_SERVER_ERROR, and Odradek with STREAMS_INVALID_TOPOLOGY' }

/** Joins, waits for the internal topics, and shows the result. @param {any[]} parts @param {Record<string, number>} created */
const creates = (parts, created) => [
  joinWith(parts),
  ...Object.entries(created).map(([name, partitions]) => awaitTopic(name, partitions)),
  coordinatorCatchesUp,
  advance(),
  sdescribe(),
]

export const streamsTopologies = [
  {
    name: 'invalid topologies',
    steps: [
      joinWith([{ sourceTopics: ['__consumer_offsets', '__transaction_state'] }]),
      joinWith([{ ...t2, repartitionSinkTopics: ['__share_group_state'] }]),
      joinWith([{ sourceTopics: ['not a topic', ''], stateChangelogTopics: [internal('..')] }]),
      joinWith([{ ...t2, sourceTopicRegex: ['t.*'] }]),
      joinWith([{ ...t2, stateChangelogTopics: [internal('@-changelog', { partitions: 2 })] }]),
      joinWith([{}]),
      joinWith([t2, { repartitionSourceTopics: [internal('@-unwritten')] }]),
      joinWith([
        { repartitionSourceTopics: [internal('@-x')], repartitionSinkTopics: ['@-y'] },
        { repartitionSourceTopics: [internal('@-y')], repartitionSinkTopics: ['@-x'] },
      ]),
      joinWith([t2, { ...t2, subtopologyId: '0' }], {}, clearError),
      joinWith([{ ...t2, ...copartitioned([0, 1]) }], {}, clearError),
      joinWith([{ repartitionSourceTopics: [internal('@-r', { partitions: -1 })] }], {}, clearError),
      sjoin({ topology: topology([t2], -1) }, clearError),
      sdescribe(),
    ],
  },
  { name: 'a topology without subtopologies', steps: [joinWith([]), sbeat(), sdescribe()] },
  {
    name: 'missing source topics',
    steps: [
      joinWith([{ sourceTopics: ['e', 'd', 't2', 'c'] }, { sourceTopics: ['b', 'a'] }], { groupId: '@-many' }),
      joinWith([{ sourceTopics: ['@-late'] }]),
      sbeat(),
      sbeat(owning([7]), reportsOtherTasks),
      sdescribe(),
      list(),
      ...createTopic('@-late', 2),
      coordinatorCatchesUp,
      advance(),
      sdescribe(),
    ],
  },
  {
    name: 'a source topic grows and is deleted',
    steps: [
      ...createTopic('@-in', 1),
      coordinatorCatchesUp,
      joinWith([{ sourceTopics: ['@-in'] }]),
      { call: 'createPartitions', version: 3, body: { topics: [{ name: '@-in', count: 3, assignments: null }], timeoutMs: 10_000 } },
      awaitTopic('@-in', 3),
      coordinatorCatchesUp,
      advance(owning([0])),
      { call: 'deleteTopics', version: 4, body: { topicNames: ['@-in'], timeoutMs: 10_000 } },
      awaitTopic('@-in', 0),
      coordinatorCatchesUp,
      advance(owning([0, 1, 2])),
      advance(owning([])),
      sdescribe(),
    ],
  },
  {
    name: 'repartition and changelog topics are created with their configs',
    steps: [
      ...creates(
        [
          { sourceTopics: ['t2', 't4'], repartitionSinkTopics: ['@-repartition'] },
          {
            repartitionSourceTopics: [internal('@-repartition', { replicationFactor: 1 })],
            stateChangelogTopics: [internal('@-changelog', { topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }] })],
          },
        ],
        { '@-repartition': 4, '@-changelog': 4 },
      ),
      {
        call: 'describeConfigs',
        version: 4,
        body: { resources: [{ resourceType: 2, resourceName: '@-changelog', configurationKeys: ['cleanup.policy'] }] },
      },
    ],
  },
  {
    name: 'a fixed partition count passes down a chain',
    steps: creates(
      [
        { repartitionSourceTopics: [internal('@-second')] },
        { repartitionSourceTopics: [internal('@-first', { partitions: 3 })], repartitionSinkTopics: ['@-second'] },
        { ...t2, repartitionSinkTopics: ['@-first'] },
      ],
      { '@-first': 3, '@-second': 3 },
    ),
  },
  {
    name: 'a cycle with a source topic',
    steps: creates([{ ...t2, repartitionSourceTopics: [internal('@-loop')], repartitionSinkTopics: ['@-loop'] }], { '@-loop': 2 }),
  },
  {
    name: 'the order of the subtopologies decides between two writers',
    steps: creates(
      [
        { ...t2, repartitionSinkTopics: ['@-r'] },
        { repartitionSourceTopics: [internal('@-r')] },
        ...Array.from({ length: 10 }, () => ({ sourceTopics: ['t1'] })),
        { sourceTopics: ['t4'], repartitionSinkTopics: ['@-r'] },
      ],
      { '@-r': 4 },
    ),
  },
  {
    name: 'a copartitioned repartition topic follows the source topic',
    steps: creates(
      [
        { sourceTopics: ['t4'], repartitionSinkTopics: ['@-r'] },
        { ...t2, repartitionSourceTopics: [internal('@-r')], ...copartitioned([0], [0]) },
      ],
      { '@-r': 2 },
    ),
  },
  {
    name: 'copartitioned repartition topics take the largest count',
    steps: creates(
      [
        { sourceTopics: ['t4'], repartitionSinkTopics: ['@-x'] },
        { ...t2, repartitionSinkTopics: ['@-y'] },
        { repartitionSourceTopics: [internal('@-x'), internal('@-y')], ...copartitioned([], [0, 1]) },
      ],
      { '@-x': 4, '@-y': 4 },
    ),
  },
  {
    name: 'incorrectly partitioned topics',
    steps: [
      joinWith([{ sourceTopics: ['t4', 't2'], ...copartitioned([0, 1]) }]),
      sdescribe(),
      joinWith([{ ...t2, repartitionSourceTopics: [internal('@-r', { partitions: 3 })], ...copartitioned([0], [0]) }], {
        groupId: '@-fixed',
      }),
      joinWith(
        [
          {
            repartitionSourceTopics: [internal('@-x', { partitions: 3 }), internal('@-y', { partitions: 5 })],
            ...copartitioned([], [0, 1]),
          },
        ],
        { groupId: '@-both-fixed' },
      ),
      joinWith([{ ...t2, stateChangelogTopics: [internal('t4')] }], { groupId: '@-existing' }),
    ],
  },
  {
    name: 'a failure to create an internal topic appears in the status',
    steps: [
      joinWith([{ ...t2, stateChangelogTopics: [internal('refused', { topicConfigs: [{ key: 'nonsense', value: '1' }] })] }]),
      sbeat({}, { until: { path: 'status.0.statusDetail', not: 'Internal topics are missing: refused' } }),
      sdescribe(),
    ],
  },
  {
    name: 'members with other topologies',
    steps: [
      sjoin({ topology: topology([t2], 1) }),
      sjoin({ memberId: 'b', topology: topology([{ sourceTopics: ['t4'] }], 1) }),
      sjoin({ memberId: 'b', topology: topology([t2], 2) }),
      sjoin({ memberId: 'b', topology: topology([{ sourceTopics: ['t4'] }], 0) }),
      sbeat({ memberId: 'b' }),
      sbeat({ memberId: 'b', memberEpoch: -1 }),
      sbeat({ memberEpoch: -1 }),
      sjoin({ topology: topology([{ sourceTopics: ['t4'] }], 1) }),
      sdescribe(),
    ],
  },
]
