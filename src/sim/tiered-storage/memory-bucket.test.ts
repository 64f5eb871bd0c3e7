import { after, before, describe } from 'node:test'
import { testStoreContract } from '../../node/object-store/contract-fixture.test.ts'
import { SystemClock } from '../../node/system/clock.ts'
import { MemoryBucket } from './memory-bucket.ts'

describe('the memory bucket', () => {
  // The clock's timers do not keep the process alive.
  const keepAlive = setInterval(() => {}, 1000).unref()
  before(() => void keepAlive.ref())
  after(() => clearInterval(keepAlive))

  testStoreContract(async () => {
    const bucket = new MemoryBucket(new SystemClock())
    bucket.pageObjectsMax = 2
    return bucket.open()
  })
})
