import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ImageAndZnodes, record } from './fixture.test.ts'
import { sensitivePaths } from './paths.ts'

const prng = new Prng(1)

function acl(resourceName: string, principal: string) {
  return { id: prng.uuid(), resourceType: 3, resourceName, patternType: 3, principal, host: '*', operation: 3, permissionType: 3 }
}

function bootstrapped(): ImageAndZnodes {
  const both = new ImageAndZnodes()
  both.apply([record('featureLevel', { name: 'metadata.version', featureLevel: 30 })])
  return both
}

test("a resource's mirror follows its ACLs, and is left out while it is too large for ZooKeeper", () => {
  const both = bootstrapped()
  const mirror = () => both.znodes.texts.get('/kafka-acl/Group/g')
  const first = acl('g', 'User:CN=a "b",O=c')
  both.apply([record('accessControlEntry', first)])
  const text = JSON.stringify({ version: 1, acls: [{ principal: first.principal, permissionType: 'Allow', operation: 'Read', host: '*' }] })
  assert.equal(mirror(), text)
  const many = Array.from({ length: 600 }, (_, at) => acl('g', `User:${String(at).repeat(500)}`))
  both.apply(many.map((it) => record('accessControlEntry', it)))
  assert.equal(mirror(), undefined)
  both.check()
  both.apply(many.map(({ id }) => record('removeAccessControlEntry', { id })))
  assert.equal(mirror(), text)
  both.apply([record('removeAccessControlEntry', { id: first.id })])
  assert.equal(mirror(), undefined)
  both.check()
})

test('names that are not valid path components survive, and credentials are only in protected znodes', () => {
  const both = bootstrapped()
  const key = Buffer.from('stored key')
  for (const name of ['a/b', '..', '<default>', 'clients', 'CN=a b,O=*', 'a%2Fb', '\u0001😀']) {
    const entity = ['user', 'client-id'].map((entityType) => ({ entityType, entityName: name }))
    both.apply([
      record('accessControlEntry', acl(name, `User:${name}`)),
      record('clientQuota', { entity, key: 'producer_byte_rate', value: 1, remove: false }),
    ])
    both.check()
    both.apply([record('userScramCredential', { name, mechanism: 1, salt: key, storedKey: key, serverKey: key, iterations: 4096 })])
    both.check()
  }
  const holders = [...both.znodes.texts].filter(([, text]) => text.includes(key.toString('base64'))).map(([path]) => path)
  assert.equal(holders.length, 14, 'each user has a znode and its copy')
  assert.ok(holders.every((path) => sensitivePaths.some((root) => path.startsWith(`${root}/`))))
})
