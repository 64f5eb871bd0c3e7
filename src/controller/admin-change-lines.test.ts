import assert from 'node:assert/strict'
import test from 'node:test'
import { ClusterImage } from '../metadata/image.ts'
import { newRecord } from '../metadata/new-record.ts'
import type { MetadataRecord, RecordDraft } from '../metadata/record-types.ts'
import { adminChangeLines, linesPerEventMax } from './admin-change-lines.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAABAA'
const partition = (partitionId: number) =>
  newRecord('partition', 30, { topicId, partitionId, replicas: [1, 2], isr: [1, 2], leader: 1, addingReplicas: [], removingReplicas: [] })
const change = (draft: Partial<RecordDraft<'partitionChange'>>) => newRecord('partitionChange', 30, { topicId, partitionId: 0, ...draft })
const config = (resourceType: number, resourceName: string, name: string, value: string | null) =>
  newRecord('config', 30, { resourceType, resourceName, name, value })

function linesOf(...batches: readonly (readonly MetadataRecord[])[]): readonly string[] {
  const image = new ClusterImage()
  return batches.flatMap((records) => {
    const lines = adminChangeLines(records, image)
    for (const record of records) image.apply(record)
    return lines.map((it) => it.message)
  })
}

test('the life of a topic', () => {
  const start = change({ replicas: [1, 3, 2], addingReplicas: [3], removingReplicas: [2] })
  const end = (replicas: number[]) => change({ replicas, addingReplicas: [], removingReplicas: [] })
  const lines = linesOf(
    [newRecord('topic', 30, { name: 't', topicId }), config(2, 't', 'retention.ms', '5'), partition(0), partition(1)],
    [partition(2)],
    [change({ isr: [1] })],
    [start],
    [end([1, 2])],
    [start],
    [end([1, 3])],
    [newRecord('removeTopic', 30, { topicId })],
  )
  assert.deepEqual(lines, [
    `Created topic t with topic ID ${topicId}, 2 partitions and replication factor 2`,
    'Set configuration retention.ms of topic t to "5"',
    'Created partitions for topic t: increased from 2 to 3',
    'Started reassignment of t-0: replicas from 1,2 to 1,3',
    'Cancelled reassignment of t-0: replicas stay 1,2',
    'Started reassignment of t-0: replicas from 1,2 to 1,3',
    'Completed reassignment of t-0: replicas from 1,2 to 1,3',
    `Deleted topic t with topic ID ${topicId}`,
  ])
})

test('passwords and unknown keys are hidden, and names stay on one line', () => {
  const names = ['listener.name.a.ssl.keystore.password', 'listener.name.a.plain.sasl.jaas.config', 'ssl.keystore.key', 'plugin.token']
  const lines = linesOf([...names.map((name) => config(4, '1', name, 'secret')), config(32, 'a\nb', 'x\ny', null)])
  assert.deepEqual(lines, [
    ...names.map((name) => `Set configuration ${name} of broker 1 to [hidden]`),
    'Removed configuration "x\\ny" of group "a\\nb"',
  ])
})

test('a large change has a bounded number of lines', () => {
  const lines = linesOf(Array.from({ length: 1_000 }, (_, at) => config(32, `g${at}`, 'consumer.session.timeout.ms', '50000')))
  assert.deepEqual([lines.length, lines.at(-1)], [linesPerEventMax + 1, 'Omitted 980 more changes of this kind'])
})
