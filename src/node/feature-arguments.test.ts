// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { featureDependencies, initialFeatures, versionMapping } from './feature-arguments.ts'

const levels = (release: string | undefined, ...features: string[]): string =>
  initialFeatures(release, features, false)
    .levels.map((it) => `${it.name}=${it.featureLevel}`)
    .join(' ')

test('--feature overrides the defaults of the release, and level 0 is not stored', () => {
  assert.equal(
    levels(undefined, 'group.version=0', 'transaction.version=0'),
    'metadata.version=33 eligible.leader.replicas.version=1 share.version=2 streams.version=1',
  )
  assert.equal(levels('3.9.1', 'group.version=1', 'kraft.version=0'), 'metadata.version=21 group.version=1')
  assert.equal(levels(undefined, 'metadata.version=25'), 'metadata.version=25 group.version=1 transaction.version=2')
  assert.equal(levels(undefined, 'metadata.version=23'), 'metadata.version=23 group.version=1')
  assert.equal(levels('3.9', 'transaction.version=1'), 'metadata.version=21 transaction.version=1')
  assert.deepEqual(initialFeatures('3.9', ['kraft.version=1'], true).levels, [{ name: 'metadata.version', featureLevel: 21 }])
})

test('invalid, unknown and contradictory features are rejected', () => {
  assert.throws(() => levels(undefined, 'group.version'), /Expected name=level/)
  assert.throws(() => levels(undefined, 'group.version=-1'), /Expected name=level/)
  assert.throws(() => levels(undefined, 'groups.version=1'), /Unsupported feature: groups.version.*group.version/)
  assert.throws(() => levels(undefined, 'group.version=2'), /has no level 2/)
  assert.throws(() => levels(undefined, 'transaction.version=3'), /has no level 3/)
  assert.throws(() => levels(undefined, 'metadata.version=99'), /Unknown release '99'/)
  assert.throws(() => levels('4.0', 'metadata.version=25'), /avoid ambiguity/)
  assert.throws(() => levels('3.9', 'eligible.leader.replicas.version=1'), /requires metadata.version 4.0-IV1/)
  assert.throws(() => levels(undefined, 'kraft.version=1'), /Cannot set kraft.version to 1/)
  assert.throws(() => initialFeatures(undefined, ['kraft.version=0'], true), /Cannot set kraft.version to 0/)
})

test('version-mapping and feature-dependencies print the lines of kafka-storage', () => {
  assert.equal(versionMapping(undefined)[0], 'metadata.version=33 (4.4-IV2)')
  assert.deepEqual(versionMapping('4.0.1'), [
    'metadata.version=25 (4.0.1)',
    'kraft.version=1',
    'transaction.version=2',
    'group.version=1',
    'eligible.leader.replicas.version=0',
    'share.version=0',
    'streams.version=0',
  ])
  assert.deepEqual(featureDependencies(['eligible.leader.replicas.version=1', 'kraft.version=1', 'metadata.version=20']), [
    'eligible.leader.replicas.version=1 requires:',
    '    metadata.version=23 (4.0-IV1)',
    'kraft.version=1 has no dependencies.',
    'metadata.version=20 (3.8-IV0) has no dependencies.',
  ])
  assert.throws(() => featureDependencies(['group.version=5']), /has no level 5/)
})
