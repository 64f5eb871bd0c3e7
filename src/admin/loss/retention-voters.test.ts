import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decidingGroups, type Voting } from './retention-voters.ts'

const voting: Voting = { changed: 1, brokers: [1, 2, 3], allVote: true, hosts: new Map() }
const groups = (replicas: number[], other: Partial<Voting> = {}): string[] =>
  decidingGroups({ ...voting, ...other }, { replicas, isr: replicas }, false).map((it) => it.join('+'))

test('a broker decides alone in a cluster with Kafka', () => {
  assert.deepEqual(groups([1, 2, 3]), ['1+2+3'])
  assert.deepEqual(groups([1, 2, 3], { allVote: false }), ['1+2+3', '1'])
  assert.deepEqual(groups([2, 3], { allVote: false }), ['2+3'])
})

test('a sole replica needs a broker on another host, unless there is none', () => {
  const onFirstHost = (...ids: number[]) => ({ hosts: new Map(ids.map((id) => [id, 1])) })
  assert.deepEqual(groups([1]), ['1+2', '1+3'])
  assert.deepEqual(groups([1], onFirstHost(2)), ['1+3'])
  assert.deepEqual(groups([1], onFirstHost(2, 3)), ['1'])
})
