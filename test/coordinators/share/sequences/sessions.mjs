import { accept, briefly, deleteTopic, partition, produce, queue, release, sequence, Session } from './steps.mjs'

const unknownTopic = {
  differs: 'Kafka fails the whole request with UNKNOWN_SERVER_ERROR; Odradek reports UNKNOWN_TOPIC_ID for the partition',
}

export const sessions = [
  sequence('a session remembers its partitions', (a) => [
    ...queue([2]),
    a.open(),
    a.fetch(briefly),
    produce(3),
    a.fetch(),
    a.close(),
    a.fetch(briefly),
  ]),
  sequence('version 1', () => {
    const a = new Session('a', 1)
    return [
      ...queue([3]),
      a.open(),
      a.acknowledge([[0, 0, accept]]),
      a.acknowledge([[1, 1, 4]]),
      a.fetch({ topics: partition([[1, 2, release]]) }),
      a.close(),
    ]
  }),
  sequence('partitions are added and forgotten', (a) => [
    ...queue([1], {}, 2),
    produce(2, 1),
    a.open(),
    a.fetch({ topics: partition([], 1) }),
    a.fetch({ ...briefly, forgottenTopicsData: [{ topicId: '$topic', partitions: [0] }] }),
    produce(1, 0),
    a.fetch(briefly),
    a.acknowledge([[0, 0, accept]]),
    a.fetch({ topics: partition() }),
  ]),
  sequence('a waiting fetch receives new records', (a) => [
    ...queue([1]),
    a.open(),
    a.fetch({}, { park: true }),
    produce(2),
    { take: 'session-a' },
  ]),
  sequence('a waiting fetch receives released records', (a, b) => [
    ...queue([2]),
    a.open(),
    b.open({}, { park: true }),
    a.acknowledge([[0, 1, release]]),
    { take: 'session-b' },
  ]),
  sequence('wrong session epochs', (a) => [
    ...queue([2]),
    a.open(),
    a.fetch({ shareSessionEpoch: 2 }),
    a.fetch({ shareSessionEpoch: -2 }),
    a.acknowledge([[0, 0, accept]], { shareSessionEpoch: 7 }),
    a.acknowledge([[0, 0, accept]], { shareSessionEpoch: 0 }),
    a.acknowledge([[0, 0, accept]]),
    a.acknowledge([[1, 1, accept]], { shareSessionEpoch: 1 }),
    a.fetch({ shareSessionEpoch: 0, topics: partition([[1, 1, accept]]) }),
    a.acknowledge([[1, 1, accept]]),
  ]),
  sequence('unknown sessions', (a) => [
    ...queue([1]),
    a.fetch({ shareSessionEpoch: 1, topics: partition() }),
    a.fetch({ shareSessionEpoch: -1 }),
    a.acknowledge([[0, 0, accept]], { shareSessionEpoch: 1 }),
    a.close(),
  ]),
  sequence('invalid group and member ids', (a) => [
    ...queue([]),
    ...[{ groupId: null }, { groupId: '' }, { memberId: null }, { memberId: '' }, { memberId: 'm'.repeat(37) }].flatMap((ids) => [
      a.fetch({ ...briefly, ...ids, shareSessionEpoch: 1 }),
      a.acknowledge([], { ...ids, shareSessionEpoch: 1 }),
    ]),
  ]),
  sequence('unknown topics and partitions', (a, b) => [
    ...queue([1]),
    a.open({ ...briefly, topics: partition([], 0, '#none') }, unknownTopic),
    a.acknowledge([], { topics: partition([[0, 0, accept]], 0, '#none') }),
    b.open({ ...briefly, topics: partition([], 7) }),
    b.acknowledge([], { topics: partition([[0, 0, accept]], 7) }),
    b.acknowledge([[0, 0, accept]]),
  ]),
  sequence('a session without partitions', (a) => [
    ...queue([1]),
    a.open({ ...briefly, topics: [] }),
    a.acknowledge([], { topics: [] }),
    a.fetch({ topics: partition() }),
  ]),
  sequence('a partition that the group has not initialized', (a) => [
    ...queue([]),
    a.open({ topics: partition([], 0, '#other') }, { omit: ['errorCode'] }),
  ]),
  sequence('closing a session acknowledges some records and releases the others', (a, b) => [
    ...queue([4]),
    a.open(),
    a.close([[0, 1, accept]]),
    b.open(),
  ]),
  sequence('a final ShareFetch closes the session', (a, b) => [
    ...queue([4]),
    a.open(),
    a.fetch({ ...briefly, shareSessionEpoch: -1, topics: partition([[0, 0, accept]]) }),
    b.open(),
    a.fetch(briefly),
  ]),
  sequence('a disconnect releases the records of its session', (a, b) => [
    ...queue([3]),
    a.open(),
    a.disconnect(),
    b.open(),
    a.fetch(briefly),
  ]),
  sequence('a member opens its session again', (a) => [...queue([3]), a.open(), a.open(briefly), a.acknowledge([[0, 2, accept]])]),
  sequence('the topic is deleted', (a) => [
    ...queue([2]),
    a.open(),
    ...deleteTopic(),
    a.acknowledge([[0, 0, accept]]),
    a.fetch(briefly, unknownTopic),
  ]),
]
