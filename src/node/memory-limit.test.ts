// @needs own-process
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { planMemory } from '../config/memory-plan.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { logMemoryBudgets } from './memory-limit.ts'
import { loadServerConfig } from './server-properties.ts'
import { containerMemory, devNodesVariable } from './system/container-memory.ts'
import { collectUnderPressure } from './system/pressure-gc.ts'

const MiB = 2 ** 20

function startLog(...overrides: string[]): string {
  const node = ['node.id=1', 'process.roles=broker', 'controller.quorum.voters=9@localhost:9093', 'controller.listener.names=CONTROLLER']
  const lines: string[] = []
  logMemoryBudgets(
    { write: (level, _event, message) => void lines.push(`${level}: ${message}`) },
    loadServerConfig(null, [...node, ...overrides], { write: () => {} }),
  )
  return lines.join('\n')
}

test("a node logs the budgets of its container's limit, and warns below the minimum", (t) => {
  const files = new Map([
    ['/proc/self/cgroup', '0::/a.slice/b.service\n'],
    ['/sys/fs/cgroup/a.slice/memory.max', `${512 * MiB}\n`],
  ])
  t.mock.method(fs, 'readFileSync', (path: string) => files.get(path) ?? '')
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  assert.match(startLog('odradek.memory.limit.bytes=314572800'), /^info: The memory limit is 300 MiB\. /)
  assert.match(startLog(), /^info: The memory limit is 512 MiB, from \/sys\/fs\/cgroup\/a\.slice\/memory\.max\. .*requests 42 MiB.*$/)
  assert.match(startLog('odradek.server.brokers=3'), /warn: .* for 3 brokers, below the minimum of 800 MiB.* run fewer brokers/)
  assert.match(startLog('odradek.memory.limit.bytes=0'), /^info: There is no memory limit\. .*requests 256 MiB.*$/)
})

test('the nodes of odradek dev share the limit', () => {
  assert.equal(containerMemory(null, { [devNodesVariable]: '3' }), null)
  assert.equal(containerMemory({ bytes: 600 * MiB, source: 'memory.max' }, { [devNodesVariable]: '3' })?.bytes, 200 * MiB)
})

test('garbage is collected only near the limit, and again only after further growth', async () => {
  const clock = new ManualClock()
  let [bytes, collections] = [0, 0]
  collectUnderPressure(clock, planMemory(512 * MiB), {
    allocatedBytes: () => bytes,
    residentBytes: () => bytes,
    collect: () => void (collections += 1),
  })
  const seen = []
  for (const mebibytes of [200, 400, 410, 450]) {
    bytes = mebibytes * MiB
    await clock.advance(1_000)
    seen.push(collections)
  }
  assert.deepEqual(seen, [0, 1, 1, 2])
})
