import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { OffsetsHarness } from './fixture.test.ts'

function harness(): OffsetsHarness {
  const created = new OffsetsHarness()
  created.commit('simple', 'orders', [0], 5)
  created.group('old', { stateName: 'PreparingRebalance' })
  created.group('new', { type: 'consumer', stateName: 'Stable' })
  created.group('others', { protocolType: 'connect', stateName: 'Empty' })
  return created
}

function list(created: OffsetsHarness, statesFilter: readonly string[] = [], typesFilter: readonly string[] = []): readonly string[] {
  return created.call('listGroups', { statesFilter, typesFilter }).groups.map(({ groupId }) => groupId)
}

describe('ListGroups', () => {
  test('lists all groups with type, state and protocol type, including simple groups', () => {
    assert.deepEqual(harness().call('listGroups', {}), {
      errorCode: 0,
      groups: [
        { groupId: 'simple', protocolType: '', groupState: 'Empty', groupType: 'classic' },
        { groupId: 'old', protocolType: 'consumer', groupState: 'PreparingRebalance', groupType: 'classic' },
        { groupId: 'new', protocolType: 'consumer', groupState: 'Stable', groupType: 'consumer' },
        { groupId: 'others', protocolType: 'connect', groupState: 'Empty', groupType: 'classic' },
      ],
    })
  })

  test('filters by state and type, ignoring case', () => {
    assert.deepEqual(list(harness(), ['empty']), ['simple', 'others'])
    assert.deepEqual(list(harness(), [' PREPARINGREBALANCE ', 'Stable']), ['old', 'new'])
    assert.deepEqual(list(harness(), [], ['Consumer']), ['new'])
    assert.deepEqual(list(harness(), ['stable'], ['classic']), [])
  })

  test('unknown states and types match nothing and cause no error', () => {
    assert.deepEqual(list(harness(), ['Confused']), [])
    assert.deepEqual(list(harness(), [], ['share', 'nonsense']), [])
    assert.deepEqual(list(harness(), ['Confused', 'stable']), ['new'])
  })
})
