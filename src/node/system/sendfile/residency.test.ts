import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Libc, ResidencyCall } from './libc.ts'
import { residencyCheck } from './residency.ts'

const pageBytes = 4096
const filePages = 10_000
const fileBytes = filePages * pageBytes

/** A mapping's address is its position in the file. */
function fakeKernel(calls: readonly ResidencyCall[], hasPage = (page: number) => page < filePages) {
  const kernel = { mapped: 0, unmapped: 0, isOverlay: false, failing: '' }
  const pagesOf = (position = 0n, length = 0n) =>
    Array.from({ length: Number(length) / pageBytes }, (_, at) => hasPage(Number(position) / pageBytes + at))
  const functions: Libc['functions'] = {
    sendfile: () => assert.fail(),
    send: () => assert.fail(),
    getpagesize: () => pageBytes,
    syscall(_call, _file, range, counts) {
      assert.ok(calls.includes('cachestat'))
      counts[0] = kernel.isOverlay ? 0n : BigInt(pagesOf(range[0], range[1]).filter(Boolean).length)
      return 0n
    },
    mmap(...given) {
      if (kernel.failing === 'mmap') return -1n
      kernel.mapped += 1
      return given[5]
    },
    mincore(address, length, states) {
      assert.ok(calls.includes('mincore'))
      // Only the lowest bit is defined.
      states.set(pagesOf(address, length).map((it) => (it ? 3 : 2)))
      return kernel.failing === 'mincore' ? -1 : 0
    },
    munmap() {
      kernel.unmapped += 1
      return 0
    },
  }
  const isCached = residencyCheck({ functions }, calls) ?? assert.fail()
  return { kernel, holds: (from = 0, to = fileBytes) => isCached(3, from, to - from) }
}

for (const call of ['cachestat', 'mincore'] as const) {
  test(`${call} alone finds one missing page anywhere in a long range`, () => {
    for (const missing of [1, 4095, 4096, filePages - 2]) {
      const { holds } = fakeKernel([call], (page) => page < filePages && page !== missing)
      const [start, end] = [missing * pageBytes, (missing + 1) * pageBytes]
      assert.deepEqual([holds(7, start), holds(end)], [true, true])
      assert.deepEqual([holds(), holds(7, start + 1), holds(end - 1)], [false, false, false])
    }
  })
}

test('a file is mapped only if cachestat finds no page', () => {
  const { kernel, holds } = fakeKernel(['cachestat', 'mincore'])
  assert.deepEqual([holds(), holds(0, fileBytes + 1), kernel.mapped], [true, false, 0])
  kernel.isOverlay = true
  assert.equal(holds(), true)
})

test('a kernel that reports every page as cached confirms nothing', () => {
  assert.equal(fakeKernel(['mincore'], () => true).holds(), false)
})

test('a file that loses its write permission is no longer confirmed', () => {
  let isWritable = true
  const { holds } = fakeKernel(['mincore'], (page) => !isWritable || page < filePages)
  assert.equal(holds(), true)
  isWritable = false
  assert.equal(holds(), false)
})

test('a failed call is a miss, and leaves no mapping', () => {
  const { kernel, holds } = fakeKernel(['mincore'])
  for (const failing of ['mmap', '', 'mmap', 'mincore', '']) {
    kernel.failing = failing
    assert.equal(holds(), failing === '')
  }
  assert.equal(kernel.unmapped, kernel.mapped)
})
