import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withMemoryDefaults } from '../../config/memory-plan.ts'
import { ServerValues } from '../../config/server-values.ts'
import type { NodeDescription } from './description.ts'
import { carriedSettings, type NodeSettings } from './join-settings.ts'
import { settingsOf } from './merge-settings.ts'

const generated = 'listeners=CLIENT://:1,INTERNAL://:2\nlog.dirs=/data\nssl.keystore.location=/etc/odradek/node.pem\n'
const old: NodeDescription = { id: 3, host: 'h3', roles: ['broker'], rack: null, directoryId: '', isInitialVoter: false }

function peer(id: number, folder: string, running: string | null = folder): NodeSettings {
  const values = [...settingsOf(generated + (running ?? ''))].map(
    ([name, value]) => [name, name.endsWith('password') ? null : value] as const,
  )
  return {
    id,
    generated: settingsOf(generated),
    folder: settingsOf(generated + folder),
    running: running === null ? null : new Map(values),
  }
}

function carry(nodes: readonly NodeSettings[], node: Partial<NodeDescription> = {}, chosen = ''): string {
  const { edits, problems } = carriedSettings(
    { ...old, host: 'h4', replaced: old, ...node },
    settingsOf(generated),
    nodes,
    settingsOf(chosen),
  )
  return problems.join('\n') || [...edits].map((it) => it.join('=')).join('\n')
}

test('brokers that disagree need a choice', () => {
  const nodes = [peer(1, 'log.retention.hours=-1'), peer(2, '')]
  assert.equal(carry(nodes), 'log.retention.hours differs: -1 on node 1, not set on node 2.')
  assert.equal(carry(nodes, {}, 'log.retention.hours=5'), 'log.retention.hours=5')
})

test('a retention that differs between a broker and its folder needs a choice', () => {
  assert.match(carry([peer(1, 'log.retention.hours=-1', 'log.retention.hours=1')]), /is 1 on node 1, but -1 in its folder/)
  assert.match(carry([peer(1, 'log.retention.hours=1', '')]), /is not set on node 1, but 1 in its folder/)
})

test('secrets and references come from the folders, and no secret is shown', () => {
  assert.equal(carry([peer(1, 'ssl.key.password=a')]), 'ssl.key.password=a')
  assert.match(carry([peer(1, '', 'ssl.key.password=a')]), /is secret, so node 1 does not report it/)
  assert.equal(
    carry([peer(1, 'ssl.key.password=a'), peer(2, 'ssl.key.password=b')]),
    'ssl.key.password differs: a secret on node 1, a secret on node 2.',
  )
  assert.equal(carry([peer(1, 'num.partitions=${env:N}', 'num.partitions=4')]), 'num.partitions=${env:N}')
})

test("a replacement keeps the old folder's edits, unless they endanger data or belong to the old host", () => {
  assert.equal(carry([peer(1, 'log.dirs=/a'), peer(3, 'log.dirs=/b,/c', null)]), 'log.dirs=/b,/c')
  assert.match(carry([peer(1, ''), peer(3, 'log.retention.hours=1', null)]), /differs/)
  const bound = [peer(3, 'listeners=CLIENT://h3:1', null)]
  assert.match(carry(bound), /edited for the old host/)
  assert.equal(carry(bound, { host: 'h3' }), 'listeners=CLIENT://h3:1')
  assert.match(carry([peer(1, 'listeners=CLIENT://:1,INTERNAL://:2,OUTSIDE://:3')]), /further listener on node 1/)
})

test("a controller gets the brokers' settings without their directories", () => {
  assert.equal(carry([peer(1, '', 'log.dirs=/a,/b\nnum.partitions=4')], { roles: ['controller'] }), 'num.partitions=4')
})

test('an installation prefix and the values derived from a memory limit are no edits', () => {
  assert.equal(carry([peer(1, '', 'log.dirs=/p/data\nssl.keystore.location=/p/etc/odradek/node.pem')]), '')
  assert.equal(carry([peer(1, '', 'log.dirs=/p/data')]), 'log.dirs=/p/data')
  const limited = settingsOf(`${generated}odradek.memory.limit.bytes=300000000`)
  const running = withMemoryDefaults(new ServerValues(limited), limited, () => {})
  assert.ok(running.size > limited.size)
  assert.equal(carry([{ ...peer(1, ''), running }]), '')
})

test('a joining node gets all directories of a peer that runs one broker for each', () => {
  const folder = 'log.dirs=/a,/b\nodradek.server.brokers=per-directory'
  assert.equal(carry([peer(1, folder, 'log.dirs=/a\nodradek.server.brokers=2')]), folder)
})
