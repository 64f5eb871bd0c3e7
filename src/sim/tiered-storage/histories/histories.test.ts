// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../../scenario/seed-result.ts'
import { runSeed } from '../run-seed.ts'
import type { HistoriesOptions } from './options.ts'

const scenarios: Record<string, Partial<HistoriesOptions>> = {
  'three rolled-back nodes serve their own records, and take the bucket over': { event: 'rollback', nodes: 3, takeOvers: 1 },
  'a copy with a short retention leaves an idle original unchanged': { event: 'copy', original: 'idle', deletion: 'retention' },
  'a copy of running nodes cannot delete the topic of its original': { event: 'copy', isHot: true, deletion: 'deleteTopic' },
  'an original that starts after its copy loses nothing to its retention': { event: 'copyDeletesFirst', deletion: 'retention' },
  'three nodes that start after their copy keep a topic that it deleted': { event: 'copyDeletesFirst', nodes: 3, deletion: 'deleteTopic' },
  'over ZooKeeper, the original takes the bucket back from a copy': { event: 'copy', quorum: 'zookeeper', takeOvers: 2 },
  'recovered metadata keeps the remote segments of its brokers': { event: 'olderMetadata' },
}

for (const [name, scenario] of Object.entries(scenarios)) {
  test(name, async () => {
    const { failure } = await runSeed(1, { overrides: { nodes: 1, isHot: false, original: 'writing', takeOvers: 0, ...scenario } })
    if (failure !== null) assert.fail(describeFailure(failure))
  })
}
