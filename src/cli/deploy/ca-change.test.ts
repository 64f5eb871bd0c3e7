import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeTls } from '../../admin/tls-status.ts'
import { lastStepOf, stepObstacles } from './ca-change.ts'

const ca = (name: string) => ({ subject: name, issuer: name, fingerprint: `${name} fingerprint`, expiresAt: 1 })

function node(issuer: string, trusted: string[], changes: Partial<NodeTls> = {}): NodeTls {
  const stores = [
    { owners: ['INTERNAL'], certificates: [{ ...ca('CN=node-1,OU=c'), issuer }], trusted: trusted.map(ca) },
    { owners: ['CLIENT'], certificates: [{ ...ca('CN=server-1,OU=c'), issuer: 'public' }], trusted: [ca('public')] },
  ]
  return { id: 1, state: 'ok', stores, problems: [], lastFailure: null, ...changes }
}

test('the last step follows from the files, also after an interrupted write', () => {
  assert.equal(lastStepOf({ signer: 'old', trusted: ['old'], next: null }), 'finish')
  assert.equal(lastStepOf({ signer: 'old', trusted: ['old'], next: 'new' }), 'trust')
  assert.equal(lastStepOf({ signer: 'old', trusted: ['old', 'new'], next: 'new' }), 'trust')
  assert.equal(lastStepOf({ signer: 'new', trusted: ['old', 'new'], next: 'new' }), 'issue')
  assert.equal(lastStepOf({ signer: 'new', trusted: ['old', 'new'], next: null }), 'issue')
})

test("a step is loaded when the stores between the nodes have it, whatever the clients' listener uses", () => {
  const loaded = (it: NodeTls) =>
    (['trust', 'issue', 'finish'] as const).filter((step) => stepObstacles(step, [it], ca('new')).length === 0)
  assert.deepEqual(loaded(node('old', ['old'])), [])
  assert.deepEqual(loaded(node('old', ['old', 'new'])), ['trust'])
  assert.deepEqual(loaded(node('new', ['old', 'new'])), ['trust', 'issue'])
  assert.deepEqual(loaded(node('new', ['new'])), ['trust', 'issue', 'finish'])
  for (const state of ['unknown', 'unreachable', 'refused'] as const) assert.deepEqual(loaded(node('new', ['new'], { state })), [])
  assert.deepEqual(loaded(node('new', ['new'], { state: 'no-tls', stores: [] })), [])
})
