import assert from 'node:assert/strict'
import { test } from 'node:test'
import { record } from '../../metadata/zookeeper/znodes/fixture.test.ts'
import { unenforcedIn } from './unenforced.ts'

test('only ACLs without an authorizer are unenforced', () => {
  const acl = { id: 'A'.repeat(22), resourceType: 2, resourceName: 't', patternType: 3, principal: 'User:a', host: '*' }
  const quota = record('clientQuota', {
    entity: [{ entityType: 'user', entityName: 'a' }],
    key: 'producer_byte_rate',
    value: 1,
    remove: false,
  })
  const records = [record('accessControlEntry', { ...acl, operation: 3, permissionType: 3 }), quota]
  assert.match(unenforcedIn(records, false).join('\n'), /^1 access control entries: .*authorizer\.class\.name is not set$/)
  assert.deepEqual(unenforcedIn(records, true), [])
  assert.deepEqual(unenforcedIn([quota], false), [])
})
