// The rows for topics, queues, groups and transactions.
import { admin, cli, client } from './cluster.mjs'

const times = (length, recordOf) => Array.from({ length }, recordOf)
const produce = (name, count) => cli.ok(`produce ${name}`, { input: 'x\n'.repeat(count) })
const exists = async (name) => (await admin.listTopics()).some((it) => it.name === name)

export async function stored(name) {
  if (!(await exists(name))) return 0
  const [{ startOffset, endOffset }] = (await admin.describeTopic(name)).partitions
  return endOffset - startOffset
}

export const topic = { create: (name) => admin.createTopic(name, { partitions: 1 }), add: produce, left: stored }
export const queue = { create: (name) => admin.createQueue(name, { partitions: 1 }), add: produce, left: stored }

let deadOffset = 0
export const deadJobs = {
  ...queue,
  add(name, count) {
    const headersOf = (offset) =>
      Object.fromEntries(
        Object.entries({ topic: name, group: name, partition: 0, offset }).map(([key, value]) => [`__dlq.errors.${key}`, String(value)]),
      )
    return client.send(
      `dlq.${name}`,
      times(count, () => ({ value: 'dead', headers: headersOf(deadOffset++) })),
    )
  },
  left: async (name) => (await admin.listDeadJobs(name)).jobs.length,
}

const replacedTopic = {
  ...topic,
  async create(name) {
    await topic.create(name)
    await admin.deleteTopic(name)
    await topic.create(name)
  },
}

/** Retention deletes in the background, so the records count as lost once the topic has the shorter retention. */
const retainedTopic = (config) => ({
  ...topic,
  create: (name) => admin.createTopic(name, { partitions: 1, config }),
  async left(name) {
    const [{ value }] = await cli.json(`config describe --topic ${name} retention.ms`)
    return value === String(config['retention.ms'] ?? 604_800_000) ? stored(name) : 0
  },
})
const ownRetention = retainedTopic({ 'retention.ms': 2_592_000_000 })
const defaultRetention = { ...retainedTopic({}), reset: () => cli.ok('config delete --cluster log.retention.ms') }

/** The group has the topic's name. A reset that skips a record loses it for the group. */
const group = {
  ...topic,
  async create(name) {
    await topic.create(name)
    await admin.resetOffsets(name, { to: 'start', topics: [name] })
  },
  left: async (name) => ((await admin.listGroups()).some((it) => it.groupId === name) ? (await admin.describeGroup(name)).lag : 0),
}

/** The group has the topic's name, and an offset in each of its first partitions. */
const groupOffsets = {
  create: (name) => admin.createTopic(name, { partitions: 3 }),
  counts: [1, 2],
  async add(name, count) {
    const partitions = times((await groupOffsets.left(name)) + count, (_, at) => at)
    await cli.ok(`group reset ${name} --topic ${name}:${partitions.join()} --to end --yes`)
  },
  async left(name) {
    if (!(await admin.listGroups()).some((it) => it.groupId === name)) return 0
    return (await cli.json(`group describe ${name}`)).partitions.length
  },
}

const producers = new Map()
/** The producer has the topic's name as its transactional id. */
const transaction = {
  async create(name) {
    await topic.create(name)
    const [opened, ended] = [Promise.withResolvers(), Promise.withResolvers()]
    const work = ({ send }) => {
      opened.resolve(send)
      return ended.promise
    }
    const outcome = client.transaction(work, { id: name }).catch((error) => opened.reject(error))
    producers.set(name, { send: await opened.promise, end: () => (ended.reject(new Error('The test has ended.')), outcome) })
  },
  async add(name, count) {
    for (let at = 0; at < count; at++) await producers.get(name).send(name, { value: 'x' })
  },
  left: async (name) => (await cli.json(`cluster transaction abort ${name} --dry-run`)).loss?.records ?? 0,
  reset: (name) => producers.get(name).end(),
}

const shorten = (name) => ({ set: [{ name, value: '1d' }] })
const editing = (name) => [`Edit ${name}`, { label: 'Value', text: '1d' }, 'Review']

export const actions = {
  'discard all dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    command: 'queue discard NAME --all',
    route: { id: 'discardDeadJobs', path: '/queues/NAME/discard', body: { all: true } },
    method: (name, options) => admin.discardDeadJobs(name, 'all', options),
    page: { path: '/queues/NAME?state=dead', steps: ['Discard all'], confirm: 'Discard the jobs' },
  },
  'discard matching dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    command: 'queue discard NAME --match dead',
    route: { id: 'discardDeadJobs', path: '/queues/NAME/discard', body: { match: 'dead' } },
    method: (name, options) => admin.discardDeadJobs(name, { match: 'dead' }, options),
  },
  'retry all dead jobs': {
    data: deadJobs,
    outcome: 'spares',
    route: { id: 'retryQueue', path: '/queues/NAME/retry', body: { all: true } },
    page: { path: '/queues/NAME?state=dead', steps: ['Retry all'], confirm: 'Retry the jobs' },
  },
  'purge a queue': {
    data: queue,
    outcome: 'spares',
    command: 'queue purge NAME',
    route: { id: 'purgeQueue', path: '/queues/NAME/purge' },
    method: (name, options) => admin.purgeQueue(name, options),
    page: { path: '/queues/NAME', steps: ['Purge'], confirm: 'Purge the queue' },
  },
  'delete a queue': {
    data: queue,
    outcome: 'refuses',
    command: 'queue delete NAME',
    route: { id: 'deleteQueue', path: '/queues/NAME' },
    method: (name, options) => admin.deleteQueue(name, options),
  },
  'empty a topic': {
    data: topic,
    outcome: 'spares',
    command: 'topic delete-records NAME --before end',
    route: { id: 'emptyTopic', path: '/topics/NAME/empty', bodyFrom: ({ topicId, endOffsets }) => ({ topicId, endOffsets }) },
    page: { path: '/topics/NAME', steps: ['Empty'], confirm: 'Delete the records' },
  },
  'delete a topic': {
    data: topic,
    outcome: 'refuses',
    command: 'topic delete NAME',
    route: { id: 'deleteTopic', path: '/topics/NAME' },
    method: (name, options) => admin.deleteTopic(name, options),
    page: { path: '/topics/NAME', steps: ['Delete'], confirm: 'Delete topic' },
  },
  'purge a topic': { data: topic, outcome: 'refuses', command: 'topic delete NAME --purge' },
  'replace a topic': {
    data: replacedTopic,
    outcome: 'refuses',
    command: 'topic restore NAME --replace',
    route: { id: 'restoreTopic', path: '/deleted-topics/NAME/restore', body: { replace: true } },
    page: { path: '/topics?deleted=true', steps: ['Restore NAME', { label: '--replace' }, 'Review'], confirm: 'Restore topic' },
  },
  "shorten a topic's retention": {
    data: ownRetention,
    outcome: 'refuses',
    command: 'config set --topic NAME retention.ms=1d',
    route: { id: 'alterTopicConfigs', path: '/topics/NAME/configs', body: shorten('retention.ms') },
    method: (name, options) => admin.alterTopicConfig(name, { 'retention.ms': '1d' }, options),
    page: { path: '/topics/NAME/configuration', steps: editing('retention.ms'), confirm: 'Apply change' },
  },
  'alter a topic': { data: ownRetention, outcome: 'refuses', command: 'topic alter NAME -c retention.ms=1d' },
  "delete a topic's longer retention": { data: ownRetention, outcome: 'refuses', command: 'config delete --topic NAME retention.ms' },
  'shorten the default retention': {
    data: defaultRetention,
    outcome: 'refuses',
    command: 'config set --cluster log.retention.ms=1d',
    route: { id: 'alterBrokerConfigs', path: '/broker-configs', body: { broker: null, ...shorten('log.retention.ms') } },
    page: { path: '/settings?search=log.retention', steps: editing('log.retention.ms'), confirm: 'Apply change' },
  },
  'reset a group to the end': {
    data: group,
    outcome: 'spares',
    command: 'group reset NAME --to end',
    route: { id: 'resetGroupOffsets', path: '/groups/NAME/reset', body: { to: 'end' }, bodyFrom: ({ changes }) => ({ bound: changes }) },
    method: (name, options) => admin.resetOffsets(name, { to: 'end', ...options }),
    page: { path: '/groups/NAME', steps: ['Reset offsets', { label: 'Move to', option: 'end' }, 'Review'], confirm: 'Reset offsets' },
  },
  'delete a group': {
    data: groupOffsets,
    outcome: 'refuses',
    command: 'group delete NAME',
    route: { id: 'deleteGroup', path: '/groups/NAME' },
    page: { path: '/groups/NAME', steps: ['Delete'], confirm: 'Delete group' },
  },
  "delete a group's offsets": {
    data: groupOffsets,
    outcome: 'refuses',
    command: 'group delete NAME --topic NAME',
    route: { id: 'deleteGroupOffsets', path: '/groups/NAME/offsets/NAME' },
    page: { path: '/groups/NAME', steps: ['Remove offsets', 'Review'], confirm: 'Remove offsets' },
  },
  'abort a transaction': { data: transaction, outcome: 'refuses', command: 'cluster transaction abort NAME' },
}
