// @needs own-process
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { InjectionRequest } from '../messages.ts'
import { clientApis, errorNames, toRuleSpec } from './rule-spec.ts'

test('the public types list every served API and every error', () => {
  const declarations = readFileSync(new URL('../types.d.ts', import.meta.url), 'utf8')
  const members = (type: string) => new RegExp(`type ${type} =([^;]*);`).exec(declarations)?.[1]?.match(/\w+/g)?.sort()
  assert.deepEqual(members('KafkaApiName'), [...clientApis.keys()].sort())
  assert.deepEqual(members('KafkaErrorName'), [...errorNames].sort())
})

test('a rule that cannot work is refused with the reason', () => {
  const fail = (error: string) => ({ action: { kind: 'fail', error } }) as const
  const cases: [Partial<InjectionRequest>, RegExp][] = [
    [{ api: 'Prodcue' }, /no API named "Prodcue"\. Did you mean "Produce"\?/],
    [{ api: 'OFFSET_COMMIT' }, /Did you mean "OffsetCommit"\?/],
    [{ api: 'constructor' }, /The APIs are Produce, Fetch/],
    [{ api: 'BrokerHeartbeat' }, /Only nodes send BrokerHeartbeat/],
    [fail('NotEnoughReplicasException'), /Did you mean "NOT_ENOUGH_REPLICAS"\?/],
    [fail('NONE'), /"NONE" is not a Kafka error/],
    [{ api: 'ApiVersions', ...fail('UNSUPPORTED_VERSION') }, /Use another error/],
    [{ api: 'JoinGroup', topic: 't' }, /JoinGroup has no result per topic/],
    [{ api: 'Metadata', topic: 't', partition: 0 }, /Metadata has no result per partition/],
    [{ clientId: 'broker-1-fetcher' }, /The cluster itself uses the client id/],
  ]
  for (const [request, message] of cases)
    assert.throws(() => toRuleSpec({ api: 'Produce', action: { kind: 'drop' }, times: 1, ...request }), {
      code: 'INVALID_ARGUMENT',
      message,
    })
})
