import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerError } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { supported } from './create-queue.ts'

test('a setting that Kafka lacks is omitted only if a queue works without it', async () => {
  const [required, optional] = ['retention.ms', 'odradek.share.finished.retention.ms']
  const settings = [required, optional].map((name) => ({ name, value: '1' }))
  const lacking = (name: string) => async (given: readonly { readonly name: string }[]) => {
    if (given.some((it) => it.name === name))
      throw brokerError(ErrorCode.INVALID_CONFIG, 'create topic jobs', `Unknown topic config name: ${name}`)
  }
  const missing: string[] = []
  assert.deepEqual(await supported(settings, missing, lacking(optional)), [{ name: required, value: '1' }])
  assert.deepEqual(missing, [optional])
  await assert.rejects(supported(settings, [], lacking(required)), /needs Odradek, or Kafka 4.4/)
})
