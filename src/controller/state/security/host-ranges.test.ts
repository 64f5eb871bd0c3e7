import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deny } from '../../../network/security/acls/fixture.test.ts'
import { errorName } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

const range = '192.0.2.0/24'

function create(controller: TestController, host: string): string {
  const acl = deny('WRITE', 'Topic', 't', { host })
  const { results } = controller.call('createAcls', { creations: [{ ...acl, resourcePatternType: acl.patternType }] })
  return results.map((it) => `${errorName(it.errorCode)} ${it.errorMessage}`.trim()).join()
}

test('a range needs metadata.version 32, and must be well formed', () => {
  const controller = new TestController({ settings: { hasAuthorizer: true, bootstrapMetadataVersion: 31 } })
  assert.match(create(controller, range), /^UNSUPPORTED_VERSION .*4.4-IV1/)
  assert.deepEqual([...controller.image.security.accessControlEntries()], [])
  assert.equal(create(controller, '192.0.2.1'), 'NONE')
  controller.call('updateFeatures', { featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: 32, upgradeType: 1 }] })
  assert.equal(create(controller, range), 'NONE')
  for (const host of ['', '192.0.2.0/33']) assert.match(create(controller, host), /^INVALID_REQUEST/)
})
