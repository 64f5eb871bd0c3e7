// @tier integration
// @needs npm-registry
// @seconds 20
// Runs the programs for tasks that the manual describes without a sample. They follow the conventions of ./follow-guide.mjs.
import { test } from 'node:test'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { without } from '../../rig/peers.mjs'
import { followGuide } from './follow-guide.mjs'

test('a queue from the command runs a cron job, and a handler can be tested', () =>
  followGuide(blocksOf('test/system/examples/recipes/queues.md')))

test('a test cluster clears topics, stores schemas, expires transactions and records, and checks ACLs', () =>
  followGuide(blocksOf('test/system/examples/recipes/testing.md')))

test("a BullMQ program has its equivalent, and the guide's script moves its delayed job", { skip: without('redis') }, () =>
  followGuide([
    ...blocksOf('test/system/examples/recipes/bullmq.md'),
    ...blocksOf('docs/build/move-from-bullmq.md'),
    { heading: 'Move the delayed jobs', lead: '', language: 'text', code: 'Moved reminder-alice, due at …\n' },
  ]),
)
