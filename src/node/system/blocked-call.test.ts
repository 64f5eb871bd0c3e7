// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskCallPublisher, DiskCallSampler, isMainThreadRunnable } from './blocked-call.ts'
import { diskActivity } from './disk-activity.ts'
import { runBlocking } from './disk-errors.ts'

function watch(...directories: string[]): DiskCallSampler {
  diskActivity.publisher = new DiskCallPublisher(directories)
  return new DiskCallSampler(diskActivity.publisher.shared)
}

test('a call belongs to the innermost log directory that contains its path', () => {
  const sampler = watch('/d1', '/d1/inner', '/d2/')
  const paths = ['/d1', '/d1/t-0/0.log', '/d1/inner/t-0', '/d1/inner-0', '/d2/t-0', '/d10/t-0']
  assert.deepEqual(
    paths.map((path) => runBlocking('stat', path, () => sampler.sample(0)?.path)),
    ['/d1', '/d1', '/d1/inner', '/d1', '/d2/', undefined],
  )
})

test('consecutive calls are timed separately, and a nested call is part of the outer one', () => {
  const sampler = watch('/d')
  runBlocking('write', '/d/f', () => sampler.sample(0))
  runBlocking('write', '/d/f', () => {
    assert.equal(sampler.sample(1_000)?.blockedMs, 0)
    runBlocking('close', '/other', () => {})
    assert.deepEqual(sampler.sample(1_250), { path: '/d', blockedMs: 250 })
  })
})

test('a pause of the whole process during a call is not a hung disk', () => {
  const sampler = watch('/d')
  runBlocking('write', '/d/f', () => {
    sampler.sample(0)
    assert.equal(sampler.sample(9_000)?.blockedMs, 500)
  })
})

test('a thread that runs is not blocked by the disk', { skip: process.platform !== 'linux' }, () => {
  assert.equal(isMainThreadRunnable(), true)
})

test('a thread that hangs after a call has failed is not blocked by the disk', () => {
  const sampler = watch('/d')
  assert.throws(() => runBlocking('write', '/d/f', () => assert.fail()))
  assert.equal(sampler.sample(0), null)
})
