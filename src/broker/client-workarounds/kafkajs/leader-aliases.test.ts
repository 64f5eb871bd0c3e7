import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalAddress } from '../../../protocol/inet-address.ts'
import { otherSpellings, withLeaderAliases } from './leader-aliases.ts'

function responseFor(host: string, leaders = [7, -1]) {
  const brokers = [4, 7].map((nodeId) => ({ nodeId, host, port: 9000 + nodeId }))
  const partitions = leaders.map((leaderId, partitionIndex) => ({
    errorCode: 0,
    partitionIndex,
    leaderId,
    replicaNodes: [7],
    isrNodes: [7],
  }))
  return { brokers, topics: [{ errorCode: 0, name: 'orders', partitions }] }
}

test('each spelling names the same host', () => {
  assert.deepEqual(otherSpellings('h1.B', true), ['h1.b', 'H1.b', 'H1.B'])
  for (const address of ['127.0.0.1', '::1', '2001:db8::a'])
    assert.deepEqual(new Set(otherSpellings(address, false).map(canonicalAddress)), new Set([canonicalAddress(address)]))
})

test('no two entries share an id or an address, and only a leader change gives new aliases', () => {
  for (const host of ['h1', 'Kafka-1.example', '127.0.0.1', '::1']) {
    const leaders = [-1, 4, 7, 7].map((second) => {
      const { brokers, topics } = withLeaderAliases(responseFor(host, [7, second]), { brokerIds: [1, 4, 7], isTls: false })
      assert.equal(new Set(brokers.map((it) => it.nodeId)).size, brokers.length)
      assert.equal(new Set(brokers.map((it) => `${it.host} ${it.port}`)).size, brokers.length)
      const [leader = 0, other] = topics[0]?.partitions.map((it) => it.leaderId) ?? []
      assert.equal(brokers.find((it) => it.nodeId === leader)?.port, 9007)
      assert.ok(leader < 2 ** 31)
      assert.equal(other === -1, second === -1)
      return leader
    })
    assert.equal(new Set([7, ...leaders]).size, 4)
    assert.equal(leaders[2], leaders[3])
  }
})

test('there are no aliases for an IPv4 address under TLS, or if they could equal a real id', () => {
  const response = responseFor('127.0.0.1')
  assert.deepEqual(withLeaderAliases(response, { brokerIds: [4, 7], isTls: true }), response)
  assert.deepEqual(withLeaderAliases(response, { brokerIds: [4, 7, 2 ** 30], isTls: false }), response)
})
