import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { PatternType, PermissionType } from '../../../network/security/acls/acl.ts'
import type { AclBinding } from '../../../network/security/acls/acl-filter.ts'
import { AclOperation, AclResource } from '../../../protocol/access-rules.ts'
import { awaitedCondition, copiedOffset } from '../promotion/drain.ts'
import { planAcls } from './acl-plan.ts'
import { continueSearch, type LocalLog, searchBelow, sharedEpochLimit, type SiteTopic } from './divergence.ts'
import { offsetsToCommit } from './offset-sync.ts'
import { listProblems } from './problems.ts'
import { planSettings } from './settings-plan.ts'

describe('the comparison of logs', () => {
  /** One digit per record: its leader epoch. A dot is a deleted record. */
  function logOf(records: string): LocalLog {
    const epochs = records
      .split('')
      .flatMap((it, at) => (it === '.' || it === records[at - 1] ? [] : [{ epoch: Number(it), startOffset: at }]))
    return { epochs, logStartOffset: records.lastIndexOf('.') + 1, logEndOffset: records.length }
  }

  function endOfEpoch({ epochs, logEndOffset }: LocalLog, epoch: number) {
    if (epoch > (epochs.at(-1)?.epoch ?? -1)) return { leaderEpoch: -1, endOffset: -1 }
    const endOffset = epochs.find((it) => it.epoch > epoch)?.startOffset ?? logEndOffset
    return { leaderEpoch: epochs.findLast((it) => it.epoch <= epoch)?.epoch ?? epoch, endOffset }
  }

  for (const [name, localRecords, sourceRecords, limit, divergesAt] of [
    ['nothing diverges after a promotion', '0011', '001177', 7, 4],
    ['the tail that was not mirrored diverges', '001112', '00177', 7, 3],
    ['local epochs at the promotion epoch diverge', '0077', '0077', 7, 2],
    ['alternating unclean elections take several steps', '002244', '011335', Infinity, 1],
    ['a source that lost its latest epoch', '00112', '001', Infinity, 3],
    ['everything diverges if the source has deleted the shared records', '.00000', '....77', 7, 1],
    ['the result can precede the local log start', '....00', '007777', 7, 2],
    ['an empty local log starts again', '....', '007777', 7, 0],
  ] as const) {
    test(name, () => {
      const [local, source] = [logOf(localRecords), logOf(sourceRecords)]
      let search = searchBelow(local, source.logStartOffset, limit)
      while ('epoch' in search) search = continueSearch(local, source.logStartOffset, search.epoch, endOfEpoch(source, search.epoch))
      assert.deepEqual(search, { divergesAt })
    })
  }

  test('epochs are shared only between a topic and its copy, up to the latest switch', () => {
    const site = (id: string, origin?: string, state = 'stopped', promotionEpoch = -1): SiteTopic => ({
      clusterId: id,
      topicId: id,
      mirror: origin === undefined ? null : { sourceClusterId: origin, sourceTopicId: origin, state, promotionEpoch, problem: '' },
    })
    const promoted = site('west', 'east', 'stopped', 7)
    assert.equal(sharedEpochLimit(site('east'), site('west')), 0)
    assert.equal(sharedEpochLimit({ ...site('east'), topicId: 'recreated' }, promoted), 0)
    assert.equal(sharedEpochLimit(site('east'), promoted), 7)
    assert.equal(sharedEpochLimit(promoted, site('east')), 7)
    assert.equal(sharedEpochLimit(site('east', 'west', 'failed'), promoted), Infinity)
    assert.equal(sharedEpochLimit(promoted, site('east', 'west', 'stopped', 15)), 15)
  })
})

test('group offsets are clamped and rewound, and skipped if unchanged or without a high watermark', () => {
  const at = (group: string, offset: number, partition = 0) => ({ group, topic: 't', partition, offset, metadata: '' })
  const source = [at('ahead', 50), at('rewound', 2), at('same', 5), at('clamped', 50), at('offline', 1, 1)]
  const local = [at('rewound', 8), at('same', 5), at('clamped', 10)]
  assert.deepEqual(offsetsToCommit(source, local, new Map([['t-0', 10]])), [at('ahead', 10), at('rewound', 2)])
})

test('a promotion needs a stopped source without open transactions, and an equal mirror', () => {
  const end = { isStopped: true, logEndOffset: 9, lastStableOffset: 9 }
  assert.equal(awaitedCondition(end, 9), null)
  assert.match(awaitedCondition(undefined, 9) ?? '', /source's leader/)
  assert.match(awaitedCondition({ ...end, isStopped: false }, 9) ?? '', /writes/)
  assert.match(awaitedCondition({ ...end, lastStableOffset: 4 }, 9) ?? '', /open transaction/)
  assert.match(awaitedCondition(end, 8) ?? '', /reach offset 9/)
})

test('a promotion skips a trailing gap only after the records before it are committed', () => {
  const leader = { logEndOffset: 4, sourceLogStartOffset: 9 }
  assert.equal(copiedOffset({ ...leader, highWatermark: 3 }), 3)
  assert.equal(copiedOffset({ ...leader, highWatermark: 4 }), 9)
  assert.equal(copiedOffset({ ...leader, logEndOffset: 12, highWatermark: 12 }), 12)
})

describe('ACLs', () => {
  const scope = { resourceType: AclResource.Topic, mirrored: new Set(['orders.eu', 'orders.us']), others: ['office'] }
  const literal = (resourceName: string): AclBinding => ({
    resourceType: AclResource.Topic,
    resourceName,
    patternType: PatternType.LITERAL,
    principal: 'User:a',
    host: '*',
    operation: AclOperation.READ,
    permissionType: PermissionType.DENY,
  })
  const prefixed = (name: string): AclBinding => ({ ...literal(name), patternType: PatternType.PREFIXED })

  test('a pattern that covers a local topic is narrowed to the mirror topics', () => {
    const narrowed = [literal('orders.eu'), literal('orders.us')]
    for (const wide of [prefixed('o'), literal('*')]) {
      assert.deepEqual(planAcls(scope, [wide, literal('office')], []), { create: narrowed, remove: [] })
      assert.deepEqual(planAcls(scope, [wide], narrowed), { create: [], remove: [] })
    }
    assert.deepEqual(planAcls(scope, [prefixed('orders.')], []).create, [prefixed('orders.')])
  })

  test('only ACLs that cover nothing but mirror topics are deleted', () => {
    const owned = [literal('orders.eu'), prefixed('orders.')]
    const kept = [literal('*'), prefixed('o'), literal('office'), { ...literal('orders.eu'), resourceType: AclResource.Group }]
    assert.deepEqual(planAcls(scope, [], [...owned, ...kept]), { create: [], remove: owned })
  })
})

test('a retention that the source hides is unlimited, and every other difference is named', () => {
  const given = {
    'cleanup.policy': 'delete',
    'retention.bytes': '5',
    'segment.bytes': '100',
    'remote.storage.enable': 'true',
    'vendor.key': '1',
    'leader.replication.throttled.replicas': '*',
  }
  const { configs, skipped } = planSettings(
    Object.entries(given).map(([name, value]) => ({ name, value, configSource: 1 })),
    new Map(),
    new Map(),
  )
  assert.equal(
    configs.map((it) => `${it.name}=${it.value}`).join(),
    'cleanup.policy=delete,retention.bytes=5,segment.bytes=1048576,retention.ms=-1',
  )
  assert.deepEqual(
    skipped.map((it) => it.split(' ')[0]),
    ['remote.storage.enable', 'vendor.key', 'segment.bytes', 'retention.ms'],
  )
})

test('many problems of one kind are counted, and hide no other kind', () => {
  const groups = Array.from({ length: 1_005 }, (_, at) => ({ topic: '', group: `g${at}`, problem: 'group-skipped' as const, detail: '' }))
  const [rest, last] = listProblems([...groups, { topic: 't', problem: 'topic-exists', detail: '' }]).slice(-2)
  assert.deepEqual([rest?.detail, last?.topic], ['5 more topics or groups have this problem.', 't'])
})
