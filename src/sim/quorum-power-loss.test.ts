// @tier integration
// @needs only-cpu
import { test } from 'node:test'
import { simulateQuorumPowerLoss } from './quorum-power-loss.ts'

const seeds = 6

test('a quorum keeps its committed records, epochs and votes when one or all nodes lose power', async () => {
  for (let seed = 1; seed <= seeds; seed += 1) {
    await simulateQuorumPowerLoss(seed).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${String(error)}`, { cause: error })
    })
  }
})
