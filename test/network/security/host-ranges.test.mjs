// @tier integration
// ACLs with CIDR hosts, as kafkajs sees them on the IPv4 and IPv6 loopback addresses.
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import kafkajs from 'kafkajs'
import { Node } from '../../rig/node.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, Kafka, logLevel, Partitioners, ResourcePatternTypes } = kafkajs

const hasIpv6 = Object.values(networkInterfaces()).some((all = []) => all.some(({ address }) => address === '::1'))
const [port, ipv6Port, controllerPort] = await freePorts(3)
const directory = temporaryDirectory('host-ranges')
const listeners = `V4://127.0.0.1:${port}${hasIpv6 ? `,V6://[::1]:${ipv6Port}` : ''}`
const properties = {
  'process.roles': 'broker,controller',
  'node.id': 1,
  'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
  'log.dirs': join(directory, 'data'),
  listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
  'advertised.listeners': listeners,
  'listener.security.protocol.map': 'V4:PLAINTEXT,V6:PLAINTEXT,CONTROLLER:PLAINTEXT',
  'inter.broker.listener.name': 'V4',
  'controller.listener.names': 'CONTROLLER',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}
const node = new Node({ kind: 'odradek', id: 1, port, controllerPort, dataDir: directory, properties })

before(async () => {
  await node.format()
  await node.restart()
})
after(async () => {
  node.kill()
  await node.waitDown()
  removeDirectory(directory)
})

const aclOf = (topic, permission, operation, host) => ({
  resourceType: AclResourceTypes.TOPIC,
  resourceName: topic,
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: 'User:*',
  host,
  operation: AclOperationTypes[operation],
  permissionType: AclPermissionTypes[permission],
})

for (const { family, endpoint, range, otherRanges } of [
  { family: 'IPv4', endpoint: { host: '127.0.0.1', port }, range: '127.0.0.0/8', otherRanges: ['127.0.0.2/31', '::/0'] },
  { family: 'IPv6', endpoint: { host: '::1', port: ipv6Port }, range: '::/64', otherRanges: ['::2/127', '0.0.0.0/0'] },
]) {
  const skip = family === 'IPv6' && !hasIpv6 && 'needs the IPv6 loopback address'
  test(`a DENY for a range blocks a producer and a forwarded request over ${family}`, { skip }, async (t) => {
    const topic = family
    // kafkajs cannot parse an IPv6 address in `brokers`.
    const socketFactory = ({ onConnect }) => connect(endpoint, onConnect)
    const kafka = new Kafka({ brokers: [`localhost:${endpoint.port}`], socketFactory, logLevel: logLevel.NOTHING })
    const admin = kafka.admin()
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    t.after(() => Promise.all([admin.disconnect(), producer.disconnect()]))
    await Promise.all([admin.connect(), producer.connect()])
    const send = () => producer.send({ topic, messages: [{ value: 'v' }] })
    const createAcls = async (...acl) => {
      await admin.createAcls({ acl })
      await until('the broker has the ACLs', async () => (await admin.describeAcls(acl[0])).resources.length > 0)
    }
    await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: 1 }] })

    await createAcls(aclOf(topic, 'ALLOW', 'ALL', range), ...otherRanges.map((it) => aclOf(topic, 'DENY', 'ALL', it)))
    await send()

    await createAcls(aclOf(topic, 'DENY', 'WRITE', range), aclOf(topic, 'DENY', 'ALTER', range))
    await assert.rejects(send(), /Topic authorization failed/)
    await assert.rejects(admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }), /Topic authorization failed/)
    assert.equal((await admin.fetchTopicOffsets(topic))[0].high, '1')
  })
}
