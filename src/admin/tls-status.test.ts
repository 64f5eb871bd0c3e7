import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { StoreDescription } from '../base/tls-settings.ts'
import { hasTlsProblem, summarizeTls, type TlsReport } from './tls-status.ts'

const now = 1_000
const certificate = (fingerprint: string, expiresAt = 2_000) => ({ subject: 'CN=h1', issuer: 'CN=ca', fingerprint, expiresAt })

function store(owner: string, changes: Partial<StoreDescription> = {}): StoreDescription {
  return { owner, certificates: [certificate('A')], trusted: [certificate('CA')], lastFailure: null, lastFailureAt: 0, ...changes }
}

function report(changes: Partial<TlsReport> = {}): TlsReport {
  return { nodeId: 1, failure: null, stores: [store('CLIENT')], problems: [], ...changes }
}

test('the broker and the controller of one node share a row until their stores differ', () => {
  const ownersOf = (controller: StoreDescription) =>
    summarizeTls([report(), report({ stores: [controller] })], now)[0]?.stores.map((it) => it.owners)
  assert.deepEqual(ownersOf(store('CONTROLLER')), [['CLIENT', 'CONTROLLER']])
  assert.deepEqual(ownersOf(store('CONTROLLER', { trusted: [certificate('CA'), certificate('NEW')] })), [['CLIENT'], ['CONTROLLER']])
})

test('the worst state of a node wins, and Kafka is no problem', () => {
  const cases: [Partial<TlsReport>, string, boolean][] = [
    [{}, 'ok', false],
    [{ stores: null }, 'unknown', false],
    [{ stores: null, failure: 'it is fenced' }, 'unreachable', true],
    [{ stores: [store('CONTROLLER', { certificates: [certificate('B', 999)] })] }, 'expired', true],
    [{ problems: [{ owner: 'CONTROLLER', isRefusal: false, message: 'wrong host' }] }, 'unusable', true],
    [{ stores: null, problems: [{ owner: 'CONTROLLER', isRefusal: true, message: 'unknown CA' }] }, 'refused', true],
  ]
  for (const [controller, state, isProblem] of cases)
    assert.deepEqual(
      summarizeTls([report(), report(controller)], now).map((it) => [it.state, hasTlsProblem(it)]),
      [[state, isProblem]],
    )
  assert.equal(summarizeTls([report({ stores: [] })], now)[0]?.state, 'no-tls')
})

test('a refusal that has ended stays visible as the last failure', () => {
  const stores = [
    store('CLIENT', { lastFailure: 'first', lastFailureAt: 5 }),
    store('INTERNAL', { lastFailure: 'second', lastFailureAt: 7 }),
  ]
  const [node] = summarizeTls([report({ stores })], now)
  assert.deepEqual([node?.state, node?.lastFailure], ['ok', { at: 7, message: 'second' }])
})
