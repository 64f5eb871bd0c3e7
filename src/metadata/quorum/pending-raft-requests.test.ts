import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FatalError } from '../../base/containment.ts'
import { PendingRaftRequests } from './pending-raft-requests.ts'

test('a fatal error reaches the caller, even if the request already has its reply', () => {
  const requests = new PendingRaftRequests({ leads: () => true, onError: () => {} })
  const replyThenFail = (): void => {
    requests.completeAll({ kind: 'beginQuorumEpoch', error: 'NONE', leaderId: 1, epoch: 1 })
    throw new FatalError('the controller', 'activation failed')
  }
  assert.throws(() => void requests.register(0, replyThenFail), FatalError)
})
