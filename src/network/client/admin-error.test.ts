import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { brokerError } from './admin-error.ts'

test('a group that exists is not reported as missing', () => {
  const messageFor = (detail: string | null) => brokerError(ErrorCode.GROUP_ID_NOT_FOUND, 'join group g', detail).message
  for (const detail of ['Group g is not a consumer group', 'Cannot upgrade classic group g to consumer group'])
    assert.equal(messageFor(`${detail}.`), `Cannot join group g: ${detail} (GROUP_ID_NOT_FOUND).`)
  for (const detail of [null, '', 'Group g not found.', 'The group id does not exist.'])
    assert.equal(messageFor(detail), 'Cannot join group g: the group does not exist (GROUP_ID_NOT_FOUND).')
})
