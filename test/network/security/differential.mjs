// Sends every probe as every scenario's principal, then the super user's requests, and compares the responses with kafka-responses.txt or
// records them. In that file, '# ' starts a request. Each response is followed by the users of the scenarios that get it; the response
// without users is that of all others. The file's first section lists the scenarios.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { isKafkaApi } from '../../rig/build.mjs'
import { freePorts, startCluster, until } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { apis, connect } from '../../rig/wire.mjs'
import { coordinatorProperties, waitForCoordinators } from '../../coordinators/transactions/coordinators.mjs'
import { adminRequests, render } from './admin-requests.mjs'
import { withDeliberateDifferences } from './deliberate-differences.mjs'
import { logIn, plainLoginModule } from './plain-login.mjs'
import { joinConsumerGroup, probes } from './probes.mjs'
import { aclOf, scenarios } from './scenarios.mjs'
import { summarize } from './summary.mjs'

const file = join(root, 'test', 'network', 'security', 'kafka-responses.txt')
const timeoutMs = 60_000
const sideEffects = 'afterwards: topics, groups and transactional ids'
const users = scenarios.map(({ user }) => user)

/** The rig uses the PLAINTEXT listener, as a super user. The scenarios use the other two. */
function startSecuredNode(kind, saslPort) {
  const loginModule = plainLoginModule(['admin', ...users])
  const properties = {
    ...coordinatorProperties(1),
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.client.plain.sasl.jaas.config': loginModule,
    'listener.name.controller.plain.sasl.jaas.config': loginModule,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': `User:ANONYMOUS;User:admin;User:${scenarios.find(({ name }) => name === 'super user').user}`,
    'share.coordinator.state.topic.num.partitions': 1,
    'group.consumer.assignment.interval.ms': 0,
    'group.consumer.session.timeout.ms': 600_000,
    'group.consumer.max.session.timeout.ms': 600_000,
    // An internal Kafka setting that makes it compute assignments synchronously, as Odradek does
    ...(kind === 'kafka' ? { 'group.consumer.assignor.offload.enable': 'false' } : {}),
  }
  const perNode = async ([{ port, controllerPort }]) => [
    { listeners: `PLAINTEXT://127.0.0.1:${port},CLIENT://127.0.0.1:${saslPort},CONTROLLER://127.0.0.1:${controllerPort}` },
  ]
  return startCluster({ kind, nodes: 1, properties, perNode, dynamicQuorum: true })
}

/** Sends a request and expects no error code anywhere in its response. */
async function succeed(wire, api, version, body) {
  const response = await wire.call(api, version, body, timeoutMs)
  assert.equal(/rrorCode":[^0].{0,200}/.exec(JSON.stringify(response))?.[0], undefined, api)
  return response
}

/** Creates topics and waits until their leader serves them. @returns {Promise<Map<string, string>>} their ids by name */
async function createTopics(wire, names) {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }))
  const created = await succeed(wire, 'createTopics', 7, { topics, timeoutMs })
  const body = { topics: names.map((name) => ({ name, partitionIndexes: [0] })) }
  await until('the topics are served', () => succeed(wire, 'describeProducers', 0, body), { timeoutMs })
  return new Map(created.topics.map(({ name, topicId }) => [name, topicId]))
}

/** Waits until the broker has applied all earlier metadata changes. Records are applied in order, so it waits for one more. */
async function waitForMetadata(wire) {
  const resource = { resourceType: 2, resourceName: 'public' }
  const value = String(1e9 + wire.correlation)
  const configs = [{ name: 'retention.ms', configOperation: 0, value }]
  await succeed(wire, 'incrementalAlterConfigs', 1, { resources: [{ ...resource, configs }], validateOnly: false })
  const body = { resources: [{ ...resource, configurationKeys: ['retention.ms'] }] }
  const isApplied = async () => (await wire.call('describeConfigs', 4, body)).results[0].configs[0].value === value
  await until('the broker has applied the change', isApplied, { everyMs: 2 })
}

/** Creates the ACLs, and the resources that probes.mjs lists. */
async function createResources(wire) {
  const creations = [...scenarios.flatMap(({ acls }) => acls), aclOf('topic:Describe anyone literal', 'public')]
  await succeed(wire, 'createAcls', 3, { creations })
  const topicIds = await createTopics(wire, ['public', 'foreign', ...users.flatMap((user) => [user, `${user}-doomed`])])
  for (const name of ['foreign', ...users]) {
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
    await succeed(wire, 'offsetCommit', 9, { groupId: name, topics: [{ name, partitions }] })
    await succeed(wire, 'consumerGroupHeartbeat', 1, joinConsumerGroup(`${name}-live`, { subscribedTopicNames: [name] }))
    const startOffsets = [{ topicName: name, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    await until('the share coordinator serves', () =>
      succeed(wire, 'alterShareGroupOffsets', 0, { groupId: `${name}-queue`, topics: startOffsets }),
    )
    const { producerId, producerEpoch } = await succeed(wire, 'initProducerId', 5, { transactionalId: name, transactionTimeoutMs: 900_000 })
    const topics = [{ name, partitions: [0] }]
    await succeed(wire, 'addPartitionsToTxn', 5, {
      transactions: [{ transactionalId: name, producerId, producerEpoch, verifyOnly: false, topics }],
    })
  }
  return topicIds
}

/** Runs `use` on a connection, and opens a new one after the server has closed it. */
function reconnecting(open) {
  let wire
  return {
    async run(use) {
      if (wire === undefined || wire.socket.destroyed) wire = await open()
      try {
        return await use(wire)
      } catch (error) {
        if (error.message !== 'the broker closed the connection') throw error
        return 'the connection is closed'
      }
    },
    close: () => wire?.close(),
  }
}

/** @returns {Promise<Map<string, Map<string, string>>>} the responses by request and user */
async function collectResponses(node, saslPort) {
  const responses = new Map([...probes.map(({ name }) => name), sideEffects].map((name) => [name, new Map()]))
  await waitForCoordinators(node.port)
  const rig = await connect(node.port)
  const topicIds = await createResources(rig)
  const ids = { foreignId: topicIds.get('foreign'), publicId: topicIds.get('public') }
  const queue = [...users]
  const runScenarios = async () => {
    for (let user = queue.shift(); user !== undefined; user = queue.shift()) {
      const listeners = {
        broker: reconnecting(() => logIn(saslPort, user)),
        controller: reconnecting(() => logIn(node.controllerPort, user)),
      }
      for (const { name, listener, run } of probes) {
        const response = await listeners[listener].run((wire) => run({ wire, user, topicId: topicIds.get(user), ...ids }))
        responses.get(name).set(user, response || 'empty')
      }
      for (const listener of Object.values(listeners)) listener.close()
    }
  }
  await Promise.all(Array.from({ length: 8 }, runScenarios))

  await waitForMetadata(rig)
  const { topics } = await rig.call('metadata', 12, { topics: null })
  const { groups } = await rig.call('listGroups', 5, {})
  const { transactionStates } = await rig.call('listTransactions', 1, { stateFilters: [], producerIdFilters: [] })
  const lists = [topics.map((it) => it.name), groups.map((it) => it.groupId), transactionStates.map((it) => it.transactionalId)]
  for (const user of users) {
    const own = lists.map((names) => summarize({ names: names.filter((it) => it.startsWith(user)).map((name) => ({ name })) }, user))
    responses.get(sideEffects).set(user, own.map((it) => it || '[]').join(' '))
  }

  const admin = reconnecting(() => logIn(saslPort, 'admin'))
  for (const [index, { name, api, version, body }] of adminRequests.entries()) {
    if (api.startsWith('describe') && !adminRequests[index - 1].api.startsWith('describe')) await waitForMetadata(rig)
    responses.set(name, new Map([['admin', await admin.run(async (wire) => render(await wire.call(api, version, body, timeoutMs)))]]))
  }
  admin.close()
  rig.close()
  return responses
}

/** @param {Map<string, Map<string, string>>} responses */
function format(responses) {
  const sections = [...responses].map(([name, byUser]) => {
    const usersOf = (response) => [...byUser.keys()].filter((user) => byUser.get(user) === response).sort()
    const [commonest, ...others] = [...new Set(byUser.values())].sort().sort((a, b) => usersOf(b).length - usersOf(a).length)
    return [`# ${name}`, commonest, ...others.map((response) => `${response} <= ${usersOf(response).join(' ')}`)].join('\n')
  })
  return `# scenarios\n${scenarios.map(({ user, name }) => `${user} ${name}\n`).join('')}\n${sections.join('\n')}\n`
}

/** @param {string} text of the file @param {string} name of a request @param {string} user */
function recordedResponse(text, name, user) {
  const start = text.indexOf(`\n# ${name}\n`)
  assert.ok(start >= 0, `"${name}" is not recorded`)
  const [, commonest, ...others] = text
    .slice(start + 1)
    .split('\n# ', 1)[0]
    .trim()
    .split('\n')
  return others.map((line) => line.split(' <= ')).find(([, own]) => own.includes(user))?.[0] ?? commonest
}

/** Declares the tests. @param {'kafka' | 'odradek'} kind @param {boolean} isRecording */
export function compareWithRecording(kind, isRecording) {
  assert.ok(!isRecording || kind === 'kafka', 'recording needs CLUSTER=kafka')
  let cluster
  let responses
  let recorded = ''

  before(async () => {
    const [saslPort] = await freePorts(1)
    cluster = await startSecuredNode(kind, saslPort)
    responses = await collectResponses(cluster.nodes[0], saslPort)
    if (isRecording) writeFileSync(file, format(responses))
    recorded = readFileSync(file, 'utf8')
  })
  after(() => cluster?.stop())

  /** Reports each difference once, with the first scenarios that show it. @param {string[]} names */
  function compare(names) {
    const differences = new Map()
    for (const name of names) {
      for (const [user, actual] of responses.get(name)) {
        const kafkaResponseTo = (request) => recordedResponse(recorded, request, user)
        const expected = kind === 'kafka' ? kafkaResponseTo(name) : withDeliberateDifferences(name, kafkaResponseTo)
        if (actual === expected) continue
        const text = `${name}\n  expected: ${expected}\n  actual:   ${actual}`
        differences.set(text, [...(differences.get(text) ?? []), scenarios.find((it) => it.user === user)?.name ?? user])
      }
    }
    const lines = [...differences].map(([text, own]) => `${text}\n  for ${own.length}: ${own.slice(0, 3).join('; ')}`)
    assert.ok(lines.length === 0, `${lines.length} responses differ from Kafka's:\n${lines.join('\n')}`)
  }

  test('every Kafka API has a request on each listener that serves it', () => {
    const covered = new Set([
      ...probes.map(({ listener, api }) => `${listener} ${api}`),
      ...adminRequests.map(({ api }) => `broker ${api}`),
    ])
    const served = Object.entries(apis)
      .filter(([, { key }]) => isKafkaApi(key))
      .flatMap(([api, { listeners }]) => listeners.map((listener) => `${listener} ${api}`))
    assert.deepEqual(
      served.filter((it) => !covered.has(it) && !/ sasl|DelegationToken/.test(it)),
      [],
    )
  })

  for (const api of new Set(probes.map((probe) => probe.api))) {
    test(`${apis[api].name} under each set of ACLs`, () => compare(probes.filter((probe) => probe.api === api).map(({ name }) => name)))
  }

  test('only authorized requests create or delete topics, groups and transactional ids', () => compare([sideEffects]))

  for (const api of new Set(adminRequests.map((request) => request.api))) {
    test(`${apis[api].name} with valid and invalid input`, () =>
      compare(adminRequests.filter((request) => request.api === api).map(({ name }) => name)))
  }
}
