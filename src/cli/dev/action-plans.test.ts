import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ActionPlan, NodeAction, NodeState } from '../../admin/http/dev-supervisor.ts'
import { type ClusterFacts, planLoadAction, planNodeAction } from './action-plans.ts'

/** Plans the action for node 1. */
function plan(action: NodeAction, [state, ...others]: readonly [NodeState, ...NodeState[]], facts: Partial<ClusterFacts> = {}): ActionPlan {
  const node = { id: 1, state }
  const nodes = [node, ...others.map((it, at) => ({ id: at + 2, state: it }))]
  return planNodeAction({ nodes, isKraft: true, canPause: true, ...facts }, node, action)
}

test('the first of three nodes goes down without a warning, and the second loses the quorum', () => {
  const first = plan('kill', ['running', 'running', 'running'])
  assert.deepEqual([first.keys, first.warnings, first.refusal], ['k 1', [], null])
  for (const action of ['kill', 'pause', 'restart'] as const)
    assert.match(plan(action, ['running', 'paused', 'running']).warnings.join(), /quorum will be lost: 1 of 3/)
  assert.deepEqual(plan('kill', ['paused', 'running', 'running']).warnings, [])
  assert.doesNotMatch(plan('kill', ['running', 'down', 'running'], { isKraft: false }).warnings.join(), /quorum/)
})

test('the last running node cannot be taken down, but the others can be brought back', () => {
  for (const action of ['kill', 'pause', 'restart'] as const)
    for (const other of ['down', 'paused', 'stopping', 'starting'] as const)
      assert.match(plan(action, ['running', other, 'down']).refusal ?? '', /last running node/)
  assert.equal(plan('restart', ['down', 'starting', 'down']).refusal, null)
  assert.equal(plan('resume', ['paused', 'running', 'down']).refusal, null)
})

test('a single node can only be restarted', () => {
  assert.equal(plan('restart', ['running']).refusal, null)
  assert.match(plan('kill', ['running']).refusal ?? '', /last running node/)
})

test('an action that does not fit the state is refused', () => {
  assert.equal(plan('pause', ['paused', 'running']).refusal, 'Cannot pause node 1: it is paused.')
  assert.equal(plan('kill', ['down', 'running']).refusal, 'Cannot kill node 1: it is down.')
  assert.match(plan('pause', ['running', 'running'], { canPause: false }).refusal ?? '', /Windows/)
  assert.equal(planLoadAction({ state: 'running' }, 'start').refusal, 'Cannot start the demo load: it is running.')
  assert.equal(planLoadAction({ state: 'waiting' }, 'stop').refusal, null)
})
