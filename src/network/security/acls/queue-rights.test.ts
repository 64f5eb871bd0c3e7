import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys as keys } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { ClusterImage } from '../../../metadata/image.ts'
import type { MetadataRecord } from '../../../metadata/record-types.ts'
import type { Resource } from '../../../protocol/access-rules.ts'
import { timersKey } from '../../../protocol/queues/job-timers.ts'
import { AclLoader } from '../../server/authorization/acl-loader.ts'
import { type Acl, CLUSTER_NAME, supportedOperations } from './acl.ts'
import { Authorizer } from './authorizer.ts'
import { alice, allow, deny } from './fixture.test.ts'
import { QueueRights } from './queue-rights.ts'

function topic(name: string): MetadataRecord {
  return { type: 'topic', version: 0, message: { name, topicId: name } }
}

function setting(type: keyof typeof ResourceType, resourceName: string, name: string, value: string | null): MetadataRecord {
  return { type: 'config', version: 0, message: { resourceType: ResourceType[type], resourceName, name, value } }
}

const names = (group: string, deadLetterTopic: string | null) => setting('GROUP', group, keys.topicName, deadLetterTopic)
const deadLetters = (name: string) => [topic(name), setting('TOPIC', name, keys.topicEnable, 'true')]
const plainQueue = [topic('jobs'), names('jobs', 'dlq.jobs'), ...deadLetters('dlq.jobs')]
const queue = [...plainQueue, topic('jobs.timers'), setting('TOPIC', 'jobs.timers', timersKey, '1')]

const sender = [allow('WRITE', 'Topic', 'jobs'), allow('CREATE', 'Topic', 'jobs')]
const worker = [allow('READ', 'Topic', 'jobs'), allow('READ', 'Group', 'jobs')]
const owner = [allow('ALL', 'Topic', 'jobs'), allow('ALL', 'Group', 'jobs')]
const broker = [allow('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)]
const bob = { principal: 'User:bob' }

function start(acls: readonly Acl[], records = queue, allowsIfNoAcl = false) {
  const image = new ClusterImage()
  const authorizer = new Authorizer({ superUsers: new Set(), allowsIfNoAcl }, new QueueRights(() => image, new Map()))
  const apply = (...batch: MetadataRecord[]): void => {
    for (const record of batch) image.apply(record)
    new AclLoader(authorizer).apply(batch)
  }
  apply(...records)
  for (const acl of acls) authorizer.add(acl)
  authorizer.isLoaded = true
  const on = (resource: Resource, name: string): string => {
    const allowed = supportedOperations[resource].filter((it) => authorizer.allows(alice, it, resource, name))
    return allowed.length === supportedOperations[resource].length ? 'ALL' : allowed.join(' ')
  }
  return { authorizer, apply, on }
}

const [sees, reads, writes, both] = ['DESCRIBE', 'READ DESCRIBE', 'WRITE DESCRIBE', 'READ WRITE DESCRIBE']
const [inspects, copies] = [`${sees} DESCRIBE_CONFIGS`, `${reads} DESCRIBE_CONFIGS`]
const backup = [
  allow('READ', 'Topic', 'jobs'),
  allow('DESCRIBE_CONFIGS', 'Topic', 'jobs'),
  allow('DESCRIBE', 'Group', 'jobs'),
  allow('DESCRIBE_CONFIGS', 'Group', 'jobs'),
]
/** The ACLs of a role, and its operations on the timer topic, the dead letters, the movers' and retries' groups, and their transactional ids. */
const roles = {
  sender: [sender, writes, sees, '', '', '', ''],
  'reader of the topic': [[allow('READ', 'Topic', 'jobs')], reads, sees, '', '', '', ''],
  worker: [worker, reads, reads, sees, sees, sees, sees],
  'worker that sends': [[...sender, ...worker], both, reads, sees, sees, sees, sees],
  backup: [backup, copies, copies, inspects, inspects, sees, sees],
  'cleaner of the topic': [[allow('DELETE', 'Topic', 'jobs')], 'DELETE DESCRIBE', 'DELETE DESCRIBE', '', '', '', ''],
  'queue owner': [owner, 'ALL', 'ALL', 'ALL', 'ALL', sees, 'ALL'],
  broker: [broker, 'READ WRITE CREATE DESCRIBE', writes, reads, sees, 'ALL', sees],
  'queue owner on another host': [owner.map((it) => ({ ...it, host: '10.0.0.2' })), '', '', '', '', '', ''],
} as const

for (const [role, [acls, ...expected]] of Object.entries(roles)) {
  test(`the rights of a ${role}`, () => {
    const { on } = start(acls, [...queue, topic('plain'), ...deadLetters('dlq.plain')])
    const topics = ['jobs.timers', 'dlq.jobs'].map((it) => on('Topic', it))
    const groups = ['jobs:timers', 'jobs:retry'].map((it) => on('Group', it))
    const ids = ['jobs:timers-1', 'jobs:retry'].map((it) => on('TransactionalId', it))
    assert.deepEqual([...topics, ...groups, ...ids], expected)
    assert.equal(on('Group', 'jobs:retried'), on('Group', 'jobs:retry'))
    const others =
      'plain plain.timers dlq.plain plain:timers jobs.timers.timers dlq.dlq.jobs dlq.jobs.timers jobs:timers2 jobs:retry2 a:jobs:retry'
    for (const name of others.split(' '))
      for (const resource of ['Topic', 'Group', 'TransactionalId'] as const) assert.equal(on(resource, name), '', `${resource} ${name}`)
  })
}

test('a topic with the name of a part and another use is closed, and cached decisions expire', () => {
  const changes = [
    ['jobs.timers', setting('TOPIC', 'jobs.timers', timersKey, null)],
    ['dlq.jobs', setting('TOPIC', 'dlq.jobs', keys.topicEnable, 'false')],
    ['dlq.jobs', names('mail', ' dlq.jobs ')],
    ['dlq.jobs', names('jobs', 'dlq.other')],
    ['dlq.jobs', names('dlq.jobs', 'dlq.other')],
    ['dlq.jobs', setting('BROKER', '', keys.namePrefix, 'dead.')],
  ] as const
  for (const [name, change] of changes) {
    const { authorizer, apply, on } = start(owner)
    const { version } = authorizer
    assert.equal(on('Topic', name), 'ALL')
    apply(change)
    assert.deepEqual([on('Topic', name), on('Group', 'jobs:timers')], ['', name === 'jobs.timers' ? '' : 'ALL'])
    assert.ok(authorizer.version > version)
  }
})

test('a dead-letter topic is a part again when the other group leaves it', () => {
  assert.equal(start(owner, [...queue, names('mail', 'dlq.jobs'), names('mail', null)]).on('Topic', 'dlq.jobs'), 'ALL')
})

test('naming a topic gives the owner no right on it, and brokers write only where dead letters are accepted', () => {
  const records = [...queue, ...deadLetters('dlq.payroll'), names('jobs', 'dlq.payroll'), topic('dlq.plain'), names('mail', 'dlq.plain')]
  assert.equal(start(owner, records).on('Topic', 'dlq.payroll'), '')
  assert.deepEqual(
    ['jobs', 'dlq.payroll', 'dlq.plain'].map((it) => start(broker, records).on('Topic', it)),
    [writes, writes, ''],
  )
})

test('only a user who may define the queue creates its parts', () => {
  for (const name of ['jobs.timers', 'dlq.jobs']) {
    assert.equal(start(owner, []).on('Topic', name), `CREATE ${inspects}`)
    assert.equal(start([...worker, allow('ALL', 'Topic', 'jobs')], []).on('Topic', name), '')
  }
  assert.equal(start(owner, [...deadLetters('dlq.jobs'), names('mail', 'dlq.jobs')]).on('Topic', 'dlq.jobs'), '')
  assert.equal(start(sender, plainQueue).on('Topic', 'jobs.timers'), writes)
  assert.equal(start(owner, plainQueue).on('Topic', 'jobs.timers'), `READ WRITE CREATE ${inspects}`)
})

test("a DENY on a part wins, and one on the queue's topic covers its timers", () => {
  for (const name of ['jobs', 'jobs.timers'])
    for (const acls of [sender, broker, [allow('WRITE', 'Topic', '*')]])
      assert.doesNotMatch(start([...acls, deny('WRITE', 'Topic', name)]).on('Topic', 'jobs.timers'), /WRITE|ALL/)
  for (const name of ['jobs', 'dlq.jobs']) assert.equal(start([...owner, deny('ALL', 'Topic', name)]).on('Topic', 'dlq.jobs'), '')
})

test("allow.everyone.if.no.acl.found opens neither a protected part, nor a protected queue's timers", () => {
  assert.equal(start([], queue, true).on('Topic', 'jobs.timers'), 'ALL')
  for (const name of ['jobs', 'jobs.timers', 'dlq.jobs'])
    assert.equal(start([allow('READ', 'Topic', name, bob)], queue, true).on('Topic', name), '')
  assert.equal(start([allow('READ', 'Topic', 'jobs', bob)], queue, true).on('Topic', 'jobs.timers'), sees)
  assert.equal(start(worker, queue, true).on('Topic', 'jobs.timers'), reads)
})
