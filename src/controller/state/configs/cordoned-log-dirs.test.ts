import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

test('cordoned.log.dirs cannot be set before metadata.version 4.3-IV0', () => {
  const controller = new TestController({ settings: { bootstrapMetadataVersion: 29 } }).up(1)
  const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name: 'cordoned.log.dirs', configOperation: 0, value: '*' }] }]
  const [response] = controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses
  assert.equal(response?.errorCode, ErrorCode.INVALID_CONFIG)
  assert.match(response.errorMessage ?? '', /requires metadata.version >= 4.3-IV0/)
})
