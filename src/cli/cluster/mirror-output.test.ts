import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SourceFence } from '../../admin/mirrors/source-fence.ts'
import { failoverLines } from './mirror-output.ts'

function output(sourceFence: SourceFence): string {
  const report = { topics: ['t'], sourceFence, partitions: [], offsetsAgeMs: null, skipped: [] }
  return failoverLines({ commandLine: (...words) => words.join(' ') }, 'east', report).join('\n')
}

test('a failover promises neither a fence nor a failback of a source that may run Kafka', () => {
  assert.match(output('pending'), /block its clients.*can never fence Kafka/)
  assert.match(output('unsupported'), /still accepts writes\. Stop its producers/)
  assert.doesNotMatch(output('unsupported'), /mirror failback/)
})
