import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  classifyRoll,
  isOldRelease,
  type NodeEvidence,
  nodeUpgradeOrder,
  oldTargetRefusal,
  type Remedies,
  rollRefusal,
  unknownNodes,
} from './old-releases.ts'

const remedies: Remedies = { tool: 'command', stop: 'STOP', replace: (name) => `REPLACE ${name}` }

/** What runs on a node, and each way in which a caller can see that. */
const truths = [
  { runs: 'old', reported: 'old', isDown: false, installed: null },
  { runs: 'old', reported: 'old', isDown: false, installed: '0.9.0' },
  { runs: 'old', reported: 'old', isDown: true, installed: null },
  { runs: 'old', reported: null, isDown: false, installed: '0.7.0' },
  { runs: 'new', reported: 'supported', isDown: false, installed: '0.1.5' },
  { runs: 'new', reported: null, isDown: false, installed: '0.8.0' },
  { runs: 'kafka', reported: 'kafka', isDown: false, installed: '0.7.0' },
  { runs: 'nothing', reported: null, isDown: true, installed: '0.7.0' },
  { runs: 'hidden', reported: null, isDown: false, installed: null },
] as const

const variants = (name: string) => truths.flatMap((it) => [false, true].map((isStarted) => ({ ...it, name, isStarted })))
const clusters = variants('a').flatMap((a) => variants('b').flatMap((b) => variants('c').map((c) => [a, b, c])))

test('no node starts beside an old one, and only that is refused', () => {
  for (const nodes of clusters)
    for (const acceptsStop of [false, true]) {
      const situation = classifyRoll({ nodes, acceptsStop })
      const label = JSON.stringify({ nodes, acceptsStop, situation })
      const old = nodes.filter((it) => it.runs === 'old')
      const mixes = (stopped: readonly string[]) =>
        nodes.some((node) => node.isStarted && old.some((it) => it !== node && !stopped.includes(it.name)))
      const stoppable = acceptsStop ? old.filter((it) => it.isStarted).map((it) => it.name) : []
      assert.equal(rollRefusal(situation, remedies) !== null, mixes(stoppable), label)
      assert.equal(situation.kind === 'stop', mixes([]) && !mixes(stoppable), label)
      if (situation.kind === 'stop') assert.deepEqual(situation.old, stoppable, label)
    }
})

const node = (name: string, evidence: Partial<NodeEvidence>): NodeEvidence => ({
  name,
  reported: null,
  isDown: false,
  installed: null,
  isStarted: true,
  ...evidence,
})

test('each situation has its name, and a refusal has its remedies', () => {
  const [old, other] = [node('h1', { reported: 'old' }), node('h2', { reported: 'supported' })]
  const classify = (...nodes: NodeEvidence[]) => classifyRoll({ nodes, acceptsStop: false })
  assert.equal(classify({ ...old, isStarted: false }).kind, 'no-start')
  assert.equal(classify(other).kind, 'no-old-node')
  assert.equal(classify(old, { ...other, isStarted: false }).kind, 'replacement')
  assert.match(rollRefusal(classify(old, other), remedies) ?? '', /^h1 runs a release before 0.8.0.*REPLACE h1\.$/)
  assert.match(
    rollRefusal(classify(old, { ...old, name: 'h2' }), remedies) ?? '',
    /^h1, h2 run .*command of commit cd42720a9.*stop: STOP\./,
  )
})

test('a node without evidence is unknown only if another one starts beside it', () => {
  const [hidden, down] = [node('h1', {}), node('h2', { isDown: true })]
  assert.deepEqual(unknownNodes([hidden, down]), ['h1'])
  assert.deepEqual(unknownNodes([hidden, { ...down, isStarted: false }]), [])
})

test('a version is old by its first two numbers', () => {
  const versions = ['0.1.0', '0.7', '0.7.9-rc1', '0.8.0', '0.10.0', '0.70.0', '1.0.0', '10.7.0']
  assert.deepEqual(versions.filter(isOldRelease), ['0.1.0', '0.7', '0.7.9-rc1'])
})

test('the refusals of an old target and of an old Node lead to 0.8.0', () => {
  assert.match(oldTargetRefusal('0.7.0'), /^Odradek 0\.7\.0 is too old.*return to 0\.8\.0 \(commit cd42720a9\)/)
  assert.match(nodeUpgradeOrder, /^Odradek 0\.8\.0 comes before Node.*upgrade\.md#upgrade-node/)
})
