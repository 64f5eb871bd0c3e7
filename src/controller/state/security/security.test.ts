// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { AclFilter } from '../../../network/security/acls/acl-filter.ts'
import { deriveKeys } from '../../../network/security/sasl/scram-keys.ts'
import { TestController } from '../fixture.test.ts'

const { NONE, INVALID_REQUEST, SECURITY_DISABLED, POLICY_VIOLATION, UNACCEPTABLE_CREDENTIAL } = ErrorCode
const outcomes = (results: readonly { errorCode: number; errorMessage: string | null }[]) =>
  results.map((it) => [it.errorCode, it.errorMessage])
const codes = (results: readonly { errorCode: number }[]) => results.map((it) => it.errorCode)

describe('ACLs', () => {
  const read = {
    resourceType: 2,
    resourceName: 'orders',
    resourcePatternType: 3,
    principal: 'User:a',
    host: '*',
    operation: 3,
    permissionType: 3,
  }
  const any: AclFilter = {
    resourceTypeFilter: 1,
    resourceNameFilter: null,
    patternTypeFilter: 1,
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  }
  const secured = () => new TestController({ settings: { hasAuthorizer: true } })
  const stored = (controller: TestController) => [...controller.follower.security.accessControlEntries()].map((it) => it.resourceName)
  const many = (count: number, prefix = 't') => Array.from({ length: count }, (_, at) => ({ ...read, resourceName: `${prefix}${at}` }))

  test('without an authorizer, every item fails with SECURITY_DISABLED', () => {
    const controller = new TestController()
    assert.deepEqual(codes(controller.call('createAcls', { creations: [read, read] }).results), [SECURITY_DISABLED, SECURITY_DISABLED])
    assert.deepEqual(codes(controller.call('deleteAcls', { filters: [any] }).filterResults), [SECURITY_DISABLED])
    assert.deepEqual(stored(controller), [])
  })

  test('an ACL is stored once, in every version', () => {
    const controller = secured()
    for (const version of [1, 2, 3])
      assert.deepEqual(codes(controller.call('createAcls', { creations: [read, read] }, version).results), [0, 0])
    assert.deepEqual(stored(controller), ['orders'])
  })

  test('an invalid ACL fails alone', () => {
    const controller = secured()
    const cases = [
      [{ resourceType: 4 }, 'The only valid name for the CLUSTER resource is kafka-cluster'],
      [{ resourceName: '' }, 'Invalid empty resource name'],
      [{ resourceType: 1 }, 'Invalid resourceType ANY'],
      [{ resourceType: 8 }, 'Invalid resourceType UNKNOWN'],
      [{ resourcePatternType: 2 }, 'Invalid patternType MATCH'],
      [{ operation: 16 }, 'Invalid operation UNKNOWN'],
      [{ permissionType: 1 }, 'Invalid permissionType ANY'],
      [
        { principal: 'a' },
        'Could not parse principal from `a` (no colon is present separating the principal type from the principal name)',
      ],
    ] as const
    const { results } = controller.call('createAcls', { creations: [...cases.map(([change]) => ({ ...read, ...change })), read] })
    assert.deepEqual(outcomes(results), [...cases.map(([, message]) => [INVALID_REQUEST, message]), [NONE, '']])
    assert.deepEqual(stored(controller), ['orders'])
  })

  test('filters select by pattern type, name and entry', () => {
    const creations = [
      read,
      { ...read, resourceName: '*', principal: 'User:*' },
      { ...read, resourceName: 'ord', resourcePatternType: 4, host: '10.0.0.1' },
      { ...read, resourceName: 'other', operation: 2, permissionType: 2 },
      { ...read, resourceName: 'group', resourceType: 3 },
    ]
    const cases: readonly (readonly [Partial<AclFilter>, readonly string[]])[] = [
      [{ resourceNameFilter: 'orders' }, ['orders']],
      [{ resourceNameFilter: 'orders', patternTypeFilter: 2 }, ['orders', '*', 'ord']],
      [{ resourceNameFilter: 'orders', patternTypeFilter: 4 }, []],
      [{ patternTypeFilter: 4 }, ['ord']],
      [{ resourceTypeFilter: 3 }, ['group']],
      [{ principalFilter: 'User:*' }, ['*']],
      [{ hostFilter: '10.0.0.1' }, ['ord']],
      [{ operation: 2 }, ['other']],
      [{ permissionType: 2, operation: 3 }, []],
    ]
    for (const [filter, names] of cases) {
      const controller = secured()
      controller.call('createAcls', { creations })
      const [result] = controller.call('deleteAcls', { filters: [{ ...any, ...filter }] }).filterResults
      assert.deepEqual(
        result?.matchingAcls.map((it) => it.resourceName),
        names,
        JSON.stringify(filter),
      )
      assert.equal(stored(controller).length, creations.length - names.length)
    }
  })

  test('overlapping filters each list an ACL that is removed once, and an unknown filter fails alone', () => {
    const controller = secured()
    controller.call('createAcls', { creations: [read] })
    const { filterResults } = controller.call('deleteAcls', { filters: [any, { ...any, operation: 99 }, any] })
    assert.deepEqual(codes(filterResults), [NONE, INVALID_REQUEST, NONE])
    assert.deepEqual(
      filterResults.map((it) => it.matchingAcls.length),
      [1, 0, 1],
    )
    assert.equal(controller.log.filter((it) => it.type === 'removeAccessControlEntry').length, 1)
  })

  test('a request over a limit changes nothing', () => {
    const controller = secured()
    const create = (creations: (typeof read)[]) => new Set(codes(controller.call('createAcls', { creations }).results))
    assert.deepEqual(create(many(10_001)), new Set([POLICY_VIOLATION]))
    assert.deepEqual(create(many(300, 'x'.repeat(30_000))), new Set([POLICY_VIOLATION]))
    assert.deepEqual([create(many(10_000)), create([read])], [new Set([NONE]), new Set([NONE])])
    assert.deepEqual(outcomes(controller.call('deleteAcls', { filters: [any] }).filterResults), [
      [INVALID_REQUEST, 'Cannot remove more than 10000 acls in a single delete operation.'],
    ])
    const broad = Array.from({ length: 2001 }, () => ({ ...any, principalFilter: 'User:b' }))
    assert.match(controller.call('deleteAcls', { filters: broad }).filterResults[0]?.errorMessage ?? '', /too many broad filters/)
    assert.equal(stored(controller).length, 10_001)
  })
})

describe('SCRAM credentials', () => {
  const salt = Buffer.from('salt')
  const alice = { name: 'alice', mechanism: 1, iterations: 4096, salt, saltedPassword: pbkdf2Sync('secret', salt, 4096, 32, 'sha256') }
  const alter = (controller: TestController, upsertions: (typeof alice)[], deletions: { name: string; mechanism: number }[] = []) =>
    controller.call('alterUserScramCredentials', { upsertions, deletions }).results

  test('the keys of the password are stored, and deleted for one mechanism', () => {
    const controller = new TestController()
    alter(controller, [alice])
    alter(controller, [{ ...alice, mechanism: 2 }])
    const { storedKey, serverKey } = deriveKeys('SCRAM-SHA-256', 'secret', salt, 4096)
    const { security } = controller.follower
    assert.deepEqual(
      { ...security.scramCredential('alice', 1) },
      { name: 'alice', mechanism: 1, salt, storedKey, serverKey, iterations: 4096 },
    )
    assert.deepEqual(codes(alter(controller, [], [alice])), [NONE])
    assert.deepEqual(codes(alter(controller, [], [alice])), [ErrorCode.RESOURCE_NOT_FOUND])
    assert.deepEqual(
      [...security.scramCredentials()].map((it) => it.mechanism),
      [2],
    )
  })

  test('invalid changes store nothing', () => {
    const controller = new TestController()
    const changes = [
      { iterations: 4095 },
      { iterations: 16_385 },
      { name: '' },
      { name: 'odradek:node' },
      { saltedPassword: Buffer.alloc(0) },
      { mechanism: 3 },
    ]
    const results = alter(
      controller,
      changes.map((change, at) => ({ ...alice, name: `u${at}`, ...change })),
    )
    assert.deepEqual(outcomes(results), [
      [UNACCEPTABLE_CREDENTIAL, 'Too few iterations'],
      [UNACCEPTABLE_CREDENTIAL, 'Too many iterations'],
      [UNACCEPTABLE_CREDENTIAL, 'Username must not be empty'],
      [UNACCEPTABLE_CREDENTIAL, 'The name odradek:node is reserved for nodes'],
      [UNACCEPTABLE_CREDENTIAL, 'Salted password must not be empty'],
      [ErrorCode.UNSUPPORTED_SASL_MECHANISM, 'Unknown SCRAM mechanism'],
    ])
    assert.deepEqual(codes(alter(controller, [alice, { ...alice, mechanism: 2 }, alice])), [ErrorCode.DUPLICATE_RESOURCE])
    assert.deepEqual(codes(alter(controller, [{ ...alice, salt: Buffer.alloc(9 * 1024 * 1024) }])), [POLICY_VIOLATION])
    assert.deepEqual([...controller.follower.security.scramCredentials()], [])
  })

  test('a metadata.version before 3.5-IV2 has no credentials', () => {
    const controller = new TestController({ settings: { bootstrapMetadataVersion: 10 } })
    assert.deepEqual(codes(alter(controller, [alice])), [ErrorCode.UNSUPPORTED_VERSION])
  })
})

describe('client quotas', () => {
  const entry = (names: Record<string, string | null>, values: Record<string, number | null>) => ({
    entity: Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null })),
  })
  const alter = (controller: TestController, entries: ReturnType<typeof entry>[], validateOnly = false) =>
    controller.call('alterClientQuotas', { entries, validateOnly }).entries
  const recordCount = (controller: TestController) => controller.log.filter((it) => it.type === 'clientQuota').length

  test('only changes are written, whatever the order of the entity types', () => {
    const controller = new TestController()
    const set = entry({ user: 'a', 'client-id': null }, { producer_byte_rate: 1024, request_percentage: 0.5 })
    assert.deepEqual(outcomes(alter(controller, [set], true)), [[NONE, null]])
    assert.equal(recordCount(controller), 0)
    alter(controller, [set])
    alter(controller, [entry({ 'client-id': null, user: 'a' }, { producer_byte_rate: 1024, request_percentage: null, unknown: null })])
    assert.equal(recordCount(controller), 3)
    assert.deepEqual(controller.follower.quotas.of(set.entity), new Map([['producer_byte_rate', 1024]]))
  })

  test('an invalid entity or value changes nothing for that entity', () => {
    const rate = { connection_creation_rate: 1 }
    const cases = [
      [entry({}, {}), /Invalid empty client quota entity/],
      [entry({ group: 'a' }, {}), /Unhandled client quota entity type: group/],
      [entry({ user: '' }, {}), /Empty user not supported/],
      [entry({ user: 'a', ip: null }, {}), /Invalid quota entity combination/],
      [entry({ ip: '1.2.3.256' }, rate), /not a valid IP address/],
      [entry({ ip: '1::2::3' }, rate), /not a valid IP address/],
      [entry({ ip: null }, { connection_creation_rate: 2 ** 31 }), /too large for an INT/],
      [entry({ user: 'a' }, { producer_byte_rate: 1, ...rate }), /Invalid configuration key connection_creation_rate/],
      [entry({ user: 'a' }, { producer_byte_rate: 1.5 }), /cannot be a fractional value/],
      [entry({ user: 'a' }, { producer_byte_rate: Infinity }), /too large for a LONG/],
      [entry({ user: 'a' }, { request_percentage: 0 }), /must be greater than 0/],
      [entry({ user: 'a' }, { request_percentage: NaN }), /must be greater than 0/],
    ] as const
    const controller = new TestController()
    for (const [invalid, message] of cases) {
      const [result] = alter(controller, [invalid])
      assert.equal(result?.errorCode, INVALID_REQUEST)
      assert.match(result.errorMessage ?? '', message)
    }
    assert.deepEqual(codes(alter(controller, [entry({ ip: null }, rate), entry({ ip: null }, rate)])), [INVALID_REQUEST])
    assert.equal(recordCount(controller), 0)
    const valid = [entry({ ip: '::1' }, rate), entry({ ip: '10.0.0.1' }, rate), entry({ ip: 'host' }, { connection_creation_rate: null })]
    assert.deepEqual(codes(alter(controller, valid)), [NONE, NONE, NONE])
  })
})
