import { list, remove } from '../../groups/sequences/steps.mjs'
import { alterConfigs, beat, configure, createTopic, describe, join, leave, member, saveEpoch, topic, untilAssigned } from './steps.mjs'

const anyMessage = { omit: ['errorMessage'] }

export const membership = [
  {
    name: 'a member joins, receives its assignment and leaves',
    steps: [
      ...member(),
      beat(),
      beat({ subscribedTopicNames: ['t4'] }),
      describe(),
      describe(['@'], {}, true),
      list(),
      leave(),
      describe(),
      list(['Empty'], ['share']),
      list([], ['consumer']),
      beat(),
      leave(),
    ],
  },
  {
    name: 'members share a partition',
    steps: [
      ...member('t1'),
      join({ memberId: 'b', subscribedTopicNames: ['t1'], rackId: 'rack-b' }),
      describe(),
      beat({}, saveEpoch),
      describe(),
      leave('b'),
      beat({}, saveEpoch),
      describe(),
    ],
  },
  {
    name: 'a member changes its subscription',
    steps: [
      ...member('t1'),
      beat({ subscribedTopicNames: ['t2'] }, saveEpoch),
      beat({}, untilAssigned),
      describe(),
      beat({ subscribedTopicNames: [] }, saveEpoch),
      describe(),
    ],
  },
  {
    name: 'a subscribed topic is created later',
    steps: [
      join({ subscribedTopicNames: [topic] }, saveEpoch),
      beat(),
      describe(),
      ...createTopic(2),
      beat({}, { ...saveEpoch, until: { path: 'memberEpoch', not: 2 } }),
      beat({}, untilAssigned),
      describe(),
    ],
  },
  {
    name: 'wrong member epochs',
    steps: [
      ...member(),
      beat({ memberEpoch: 99 }),
      beat({ memberEpoch: 1 }),
      beat({ memberEpoch: 2 }, { differs: 'Odradek repeats the assignment for a member that missed a response' }),
      beat({ memberEpoch: -2 }),
      beat({ memberEpoch: -3 }),
      join(),
      describe(),
    ],
  },
  {
    name: 'unknown members and groups',
    steps: [
      beat({ memberEpoch: 1 }),
      leave(),
      describe(['@', '']),
      describe([]),
      ...member(),
      beat({ memberId: 'stranger' }),
      leave('stranger'),
    ],
  },
  {
    name: 'invalid heartbeats',
    steps: [
      join({ groupId: '' }),
      join({ groupId: ' ' }),
      join({ memberId: '' }, anyMessage),
      join({ memberId: 'm'.repeat(37) }, anyMessage),
      join({ rackId: '' }),
      join({ subscribedTopicNames: null }),
      join({ subscribedTopicNames: [] }),
      beat({ memberId: '', memberEpoch: 1 }, anyMessage),
      list(),
    ],
  },
  {
    name: 'a full group refuses a new member',
    steps: [...member('t1'), ...['b', 'c', 'd', 'c'].map((memberId) => join({ memberId, subscribedTopicNames: ['t1'] }))],
  },
  {
    name: 'a silent member is removed',
    steps: [
      ...configure({ 'share.session.timeout.ms': 2000, 'share.heartbeat.interval.ms': 300 }),
      ...member(),
      describe(['@'], { until: { path: 'groups.0.groupState', is: 'Empty' } }),
      beat(),
    ],
  },
  {
    name: 'only an empty group can be deleted',
    steps: [...member(), remove(), leave(), remove(), describe(), list(), remove(), ...member()],
  },
  {
    name: 'rejected group configs',
    steps: [
      ['share.auto.offset.reset', 'none'],
      ['share.auto.offset.reset', 'by_duration:soon'],
      ['share.isolation.level', 'serializable'],
      ['share.record.lock.duration.ms', 999],
      ['share.record.lock.duration.ms', 60_001],
      ['share.delivery.count.limit', 1],
      ['share.delivery.count.limit', 11],
      ['share.partition.max.record.locks', 99],
      ['share.partition.max.record.locks', 4001],
      ['share.session.timeout.ms', 999],
      ['share.heartbeat.interval.ms', 15_001],
      ['share.renew.acknowledge.enable', 'perhaps'],
    ].map(([name, value]) => alterConfigs({ [name]: value })),
  },
]
