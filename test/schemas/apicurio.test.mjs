// @tier integration
// @seconds 20
// Apicurio gives the same verdicts in both directions, except where the table of pairs explains a difference.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { incompatibilities } from '../../dist/schemas/analysis.js'
import { startApicurio } from '../rig/apicurio.mjs'
import { without } from '../rig/peers.mjs'
import { levelOf, pairs } from './pairs.mjs'

test('each difference from Apicurio has an explanation', { skip: without('java', 'schemaRegistry') }, async (t) => {
  const url = await startApicurio(t)
  async function call(method, path, body) {
    const headers = { 'content-type': 'application/vnd.schemaregistry.v1+json' }
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
    const text = await response.text()
    assert.ok(response.ok, `${path}: ${response.status} ${text}`)
    return JSON.parse(text)
  }
  let subjects = 0
  async function apicurioCanRead(reader, writer) {
    const subject = `subject-${subjects++}`
    const body = ({ type, schema }) => ({ schemaType: type, schema })
    await call('POST', `/subjects/${subject}/versions`, body(writer))
    await call('PUT', `/config/${subject}`, { compatibility: 'BACKWARD' })
    return (await call('POST', `/compatibility/subjects/${subject}/versions/latest`, body(reader))).is_compatible
  }
  const unexpected = []
  for (const pair of pairs) {
    const ours = await levelOf(pair, (reader, writer) => incompatibilities(reader, writer).length === 0)
    const theirs = await levelOf(pair, apicurioCanRead).catch((error) => {
      if (!error.message.includes('could not determine version')) throw error
      return 'ERROR'
    })
    if ((ours === theirs ? undefined : theirs) !== pair.apicurio?.level)
      unexpected.push(`${pair.name}: ${ours} here, ${theirs} in Apicurio`)
  }
  assert.deepEqual(unexpected, [])
  t.diagnostic(`${pairs.length} pairs, ${pairs.filter((it) => it.apicurio).length} explained differences`)
})
