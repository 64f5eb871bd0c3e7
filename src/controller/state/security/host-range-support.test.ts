import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostRangeFeature } from '../../../metadata/host-range-feature.ts'
import { deny } from '../../../network/security/acls/fixture.test.ts'
import { errorName } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

const range = '192.0.2.0/24'

function create(controller: TestController, host: string, controllerIds: readonly number[] = []): string {
  const acl = deny('WRITE', 'Topic', 't', { host })
  const { results } = controller.call('createAcls', { creations: [{ ...acl, resourcePatternType: acl.patternType }] }, 3, { controllerIds })
  return results.map((it) => `${errorName(it.errorCode)} ${it.errorMessage}`.trim()).join()
}

test('a range is refused while a registered broker would ignore it', () => {
  const controller = new TestController({ settings: { hasAuthorizer: true } })
  controller.register(1, { features: [hostRangeFeature] })
  controller.register(2)
  assert.match(create(controller, range), /^UNSUPPORTED_VERSION .*broker 2 runs/)
  for (const host of ['', '192.0.2.0/33']) assert.match(create(controller, host), /^INVALID_REQUEST/)
  assert.deepEqual([...controller.image.security.accessControlEntries()], [])
  assert.equal(create(controller, '192.0.2.1'), 'NONE')
  controller.call('unregisterBroker', { brokerId: 2 })
  assert.equal(create(controller, range, [1, 100]), 'NONE')
})

test('an unknown or older controller blocks a range, but a retired one and Kafka 4.4 do not', () => {
  const controller = new TestController({ settings: { hasAuthorizer: true } })
  const register = (maxSupportedVersion: number) =>
    controller.call('controllerRegistration', {
      controllerId: 3,
      incarnationId: controller.prng.uuid(),
      zkMigrationReady: false,
      listeners: [],
      features: [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion }],
    })
  assert.match(create(controller, range, [3]), /^UNSUPPORTED_VERSION .*controller 3 has not registered/)
  register(30)
  assert.match(create(controller, range, [3]), /^UNSUPPORTED_VERSION .*controller 3 runs/)
  assert.equal(create(controller, range), 'NONE')
  register(33)
  assert.equal(create(controller, range, [3]), 'NONE')
})
