import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignBytesOf } from '../../base/own-bytes-fixture.test.ts'
import { groupMetadataRecord, noMetadata } from '../../coordinators/groups/classic/group-metadata.ts'
import { readBatchHeader } from '../../protocol/records/batch-header.ts'
import { decodeGroupBatch, encodeGroupBatch } from './group-log.ts'

test('a loaded member keeps neither the read buffer nor the bytes of other members alive', () => {
  const members = ['a', 'b'].map((memberId) => ({
    memberId,
    groupInstanceId: null,
    clientId: 'client',
    clientHost: '/127.0.0.1',
    rebalanceTimeout: 1,
    sessionTimeout: 1,
    subscription: Buffer.from(`subscription of ${memberId}`),
    assignment: Buffer.from(`assignment of ${memberId}`),
  }))
  const record = groupMetadataRecord('group', { ...noMetadata, members })
  const batch = encodeGroupBatch([record], 0, 'none')
  const loaded = decodeGroupBatch(readBatchHeader(batch, 0), batch, 0, () => assert.fail('the record is known'))
  assert.deepEqual(loaded, [record])
  assert.equal(foreignBytesOf(loaded), 0)
})
