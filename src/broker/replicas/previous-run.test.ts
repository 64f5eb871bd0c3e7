import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_OFFSET, NO_UUID } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { INCOMPLETE_DISK_EPOCH } from '../../metadata/incarnation.ts'
import { withFlushClaim } from './previous-run.ts'

test('after a power loss, only a broker with a flush claim lets an earlier controller trust its logs', async () => {
  const directories = [{ logs: { size: 1 } } as LogDirectory]
  const epochWith = async (incarnationIds: string[]) => {
    const keeper = { load: () => Promise.resolve({ incarnationIds, unflushedTopicIds: [] }) }
    return (await withFlushClaim({ previousBrokerEpoch: NO_OFFSET, incarnationId: NO_UUID }, keeper, directories)).previousBrokerEpoch
  }
  assert.deepEqual([await epochWith([]), await epochWith([NO_UUID])], [INCOMPLETE_DISK_EPOCH, NO_OFFSET])
})
