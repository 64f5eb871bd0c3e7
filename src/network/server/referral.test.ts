import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HandlerRequest, RequestContext } from './handlers.ts'
import { sendElsewhere } from './referral.ts'

test('only a producer with a transactional id is sent to look for its coordinator', async () => {
  const errorOf = async (transactionalId: string | null) => {
    const request = { transactionalId, transactionTimeoutMs: 1 } as HandlerRequest<'initProducerId'>
    const response = await sendElsewhere('initProducerId', request, { apiVersion: 4 } as RequestContext, 'Moved.')
    return typeof response === 'object' && 'errorCode' in response ? response.errorCode : null
  }
  assert.equal(await errorOf('tx'), ErrorCode.NOT_COORDINATOR)
  assert.equal(await errorOf(null), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
})
