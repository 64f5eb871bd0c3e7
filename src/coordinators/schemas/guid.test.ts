import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { RegistryState } from './registry-state.ts'

/** Confluent's registry 8.3.1 returned this GUID for the schema "long". */
const longGuid = 'e1dd9a1e-f98b-451b-5369-0370b393966b'

function stateWith(...values: object[]): RegistryState {
  const state = new RegistryState()
  for (const [index, value] of values.entries()) {
    const name = { subject: `s${index + 1}`, version: 1 }
    const key = JSON.stringify({ keytype: 'SCHEMA', ...name, magic: 1 })
    state.replay({ key, value: JSON.stringify({ ...name, id: index + 1, schema: '"long"', ...value }) })
  }
  return state
}

const idsOf = (state: RegistryState, guid: string): number[] => state.withId(guid).map((it) => it.id)

test("a record without a GUID gets the one of Confluent's registry", () => {
  assert.equal(stateWith({}).withId(1)[0]?.guid, longGuid)
  assert.deepEqual(idsOf(stateWith({}), longGuid), [1])
  const md5 = Buffer.from(longGuid.replaceAll('-', ''), 'hex').toString('base64')
  assert.deepEqual(idsOf(stateWith({ md5, metadata: { properties: { key: 'encrypted' }, sensitive: ['key'] } }), longGuid), [1])
})

test('references, metadata and rules are part of the digest', () => {
  const rule = { name: 'n', doc: 'd', kind: 'CONDITION', mode: 'READ', type: 'CEL', expr: 'e', onSuccess: 's', onFailure: 'f' }
  const cases: [object, string][] = [
    [{ references: [2, 258].map((version) => ({ name: 'N', subject: 'é', version })) }, 'Né\0\0\0\x02Né\0\0\x01\x02'],
    [{ metadata: {}, ruleSet: {} }, '\x01\x01'],
    [{ metadata: { sensitive: ['z', 'Z'], properties: { 9: 'x', 10: 1 }, tags: { b: ['y', 'x', 'x'], a: [] } } }, '\x01abxy1019xZz'],
    [
      { ruleSet: { encodingRules: [{ name: 'e' }], migrationRules: [{ name: 'm', mode: 'UPGRADE' }] } },
      '\x01mTRANSFORMUPGRADEeTRANSFORMWRITEREAD',
    ],
    [
      { ruleSet: { domainRules: [{ ...rule, tags: ['B', 'A'], params: { q: '2', p: '1' }, disabled: true }] } },
      '\x01ndCONDITIONREADCELABp1q2esf\x01',
    ],
    [{ metadata: { tags: 1, properties: null }, ruleSet: { domainRules: 'x' } }, '\x01\x01'],
  ]
  for (const [value, suffix] of cases)
    assert.equal(stateWith(value).withId(1)[0]?.guid.replaceAll('-', ''), createHash('md5').update(`"long"${suffix}`).digest('hex'), suffix)
})

test('a random GUID of release 0.4.0 stays, and the derived one resolves too', () => {
  const guid = '0f6c2b9e-7d41-4c1a-9b55-3a8e1d2c4f60'
  const state = stateWith({ guid })
  assert.equal(state.withId(1)[0]?.guid, guid)
  for (const it of [guid, longGuid]) assert.deepEqual(idsOf(state, it), [1])
})

test('a new schema does not get the GUID of the same text in another format', () => {
  const content = { schemaType: 'AVRO' as const, schema: '{"type":"string"}', references: [] }
  const state = stateWith(content)
  assert.deepEqual(idsOf(state, state.guidFor(content)), [1])
  assert.deepEqual(idsOf(state, state.guidFor({ ...content, schemaType: 'JSON' })), [])
})
