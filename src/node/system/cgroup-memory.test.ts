import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cgroupMemoryLimit } from './cgroup-memory.ts'

const MiB = 2 ** 20
const base = '/sys/fs/cgroup'
const unlimitedV1 = '9223372036854771712'

function limitOf(membership: string, files: Record<string, string | number>, mounts = ''): string | null {
  const all: typeof files = { '/proc/self/cgroup': membership, '/proc/self/mountinfo': mounts, ...files }
  const limit = cgroupMemoryLimit((path) => (all[path] === undefined ? null : `${all[path]}\n`))
  return limit && `${limit.bytes / MiB} ${limit.source}`
}

test('cgroup v2: the lowest memory.max or memory.high of the cgroup and its parents counts, and no reservation', () => {
  const [slice, unit] = [`${base}/data.slice`, `${base}/data.slice/a.service`]
  const open = { [`${unit}/memory.max`]: 'max', [`${unit}/memory.high`]: 'max', [`${unit}/memory.low`]: MiB, [`${unit}/memory.min`]: MiB }
  const limitWith = (files: Record<string, number>) => limitOf('0::/data.slice/a.service', { ...open, ...files })
  assert.equal(limitWith({}), null)
  assert.equal(limitWith({ [`${unit}/memory.max`]: 400 * MiB, [`${slice}/memory.max`]: 300 * MiB }), `300 ${slice}/memory.max`)
  assert.equal(limitWith({ [`${unit}/memory.high`]: 200 * MiB, [`${slice}/memory.max`]: 300 * MiB }), `200 ${unit}/memory.high`)
  assert.equal(limitWith({ [`${base}/memory.max`]: 100 * MiB }), `100 ${base}/memory.max`)
  assert.equal(limitOf('0::/', { [`${base}/memory.max`]: 100 * MiB }), `100 ${base}/memory.max`)
})

test('cgroup v1: an invisible parent counts, the soft limit does not, and the memory line wins over that of v2', () => {
  const filesWith = (own: number | string, inherited: number | string) => ({
    [`${base}/memory/memory.limit_in_bytes`]: own,
    [`${base}/memory/memory.soft_limit_in_bytes`]: MiB,
    [`${base}/memory/memory.stat`]: `cache 0\nhierarchical_memory_limit ${inherited}\nhierarchical_memsw_limit 1`,
    [`${base}/memory.max`]: MiB,
  })
  const membership = '5:cpu:/\n4:blkio,memory:/ecs/task/container\n0::/'
  assert.equal(limitOf(membership, filesWith(unlimitedV1, 300 * MiB)), `300 ${base}/memory/memory.stat`)
  assert.equal(limitOf(membership, filesWith(200 * MiB, 200 * MiB)), `200 ${base}/memory/memory.limit_in_bytes`)
  assert.equal(limitOf(membership, filesWith(unlimitedV1, unlimitedV1)), null)
})

test('the path of a cgroup is resolved through its mount', () => {
  const mounts = [
    '37 36 0:33 /docker/a\\040b /groups/cpu rw - cgroup cgroup rw,cpu',
    '39 36 0:36 /docker/other /other rw - cgroup cgroup rw,memory',
    '40 36 0:36 /docker/a\\040b /groups/memory rw shared:1 - cgroup cgroup rw,memory',
  ].join('\n')
  const files = {
    '/groups/memory/unit/memory.limit_in_bytes': 200 * MiB,
    '/groups/memory/memory.limit_in_bytes': 300 * MiB,
    '/other/memory.limit_in_bytes': MiB,
  }
  assert.equal(limitOf('4:memory:/docker/a b/unit', files, mounts), '200 /groups/memory/unit/memory.limit_in_bytes')
})

test("Node's figure counts only if no file of the cgroup can be read", (t) => {
  const reported = t.mock.method(process, 'constrainedMemory', () => 128 * MiB)
  assert.equal(limitOf('0::/', { [`${base}/memory.max`]: 'max' }), null)
  assert.equal(limitOf('0::/', {}), '128 process.constrainedMemory()')
  assert.equal(limitOf('0::/../other', { [`${base}/memory.max`]: MiB }), '128 process.constrainedMemory()')
  for (const noLimit of [0, 2 ** 63, 2 ** 64]) {
    reported.mock.mockImplementation(() => noLimit)
    assert.equal(limitOf('', {}), null)
  }
})
