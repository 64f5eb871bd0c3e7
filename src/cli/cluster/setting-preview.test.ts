// @tier integration
// @needs only-cpu
// @seconds 5
// The preview of settings against simulated clusters: it predicts the writes that fail, and every interface shows the same findings.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { createAcls } from '../../admin/acls.ts'
import { impactOf } from '../../admin/http/api/config-changes.ts'
import { changeConfigs } from '../../admin/propagation.ts'
import { reassign } from '../../admin/rebalance/reassignments.ts'
import { loadResources } from '../../admin/resources/file/load.ts'
import { previewSettings } from '../../admin/setting-preview.ts'
import { createTopic } from '../../admin/topic-changes.ts'
import { apply } from '../../api/admin-operations.ts'
import { plaintext } from '../../config/plaintext.ts'
import type { ResourceChanges } from '../../network/client/configs.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { batchOf, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { Journal } from '../deploy/apply/journal.ts'
import { LiveCluster } from '../deploy/apply/live-cluster.ts'
import { World } from '../deploy/apply/model-fixture.test.ts'
import { readDescriptionIn } from '../deploy/cluster-directory.ts'
import { configsOutput } from '../kafka-tools/configs.ts'
import { applyOnPods } from '../kubernetes/setup-apply.ts'
import { remove, set } from './config-actions.ts'
import { Context } from './context.ts'
import { applyFile, readInput } from './resource-actions.ts'
import { alter } from './topic-actions.ts'

const applying = (flags: Parameters<typeof readInput>[1]) => async (context: Context) =>
  applyFile(context, flags, await readInput(context, flags))

const root = mkdtempSync(join(tmpdir(), 'odradek-preview-'))
after(() => rmSync(root, { recursive: true }))
const minIsr = 'min.insync.replicas'

/** A target is a topic, a broker id, or empty for the cluster. Null deletes the key. */
function minIsrOf(name: string, value: number | null): ResourceChanges {
  const change = value === null ? ({ operation: 'delete' } as const) : ({ operation: 'set', value: String(value) } as const)
  return { type: /^\d*$/.test(name) ? 'broker' : 'topic', name, changes: [{ name: minIsr, ...change }] }
}

/** Broker 3 is down. Only node 1 is a controller. */
async function degraded(topics: Readonly<Record<string, number[]>>, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(3, 1, { [minIsr]: '1', ...properties }, { quorum: 'kraft', controllers: 1 })
  await world.startAll()
  const client = world.admin()
  for (const [name, replicas] of Object.entries(topics)) await world.run(createTopic(client, { name, assignment: [replicas] }))
  await world.stop(3)
  await world.clock.advance(5_000)
  const change = async (...changes: ResourceChanges[]): Promise<void> => {
    for (const it of changes) await world.run(changeConfigs(client, it))
    await world.clock.advance(200)
  }
  const accepts = async (topic: string): Promise<boolean> => {
    const { errorCode } = await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf('x'))
    assert.ok(errorCode === ErrorCode.NONE || errorCode === ErrorCode.NOT_ENOUGH_REPLICAS, `error ${errorCode} of ${topic}`)
    return errorCode === ErrorCode.NONE
  }
  /** With a `reply`, the command runs in a terminal. Returns its standard error, followed by its error. */
  const command = async (run: (context: Context) => Promise<unknown>, reply?: string): Promise<string> => {
    const [stdin, stdout, stderr] = [Object.assign(new PassThrough(), { isTTY: reply !== undefined }), new PassThrough(), new PassThrough()]
    if (reply !== undefined) stdin.write(`${reply}\n`)
    const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
    const flags = { output: 'table', timeout: 10_000, yes: reply === undefined }
    const context = new Context(terminal, flags, { bootstrap: world.endpoints, security: plaintext }, new AbortController().signal)
    const failure = await world.run(run(Object.assign(context, { client })).then(() => '', describeError))
    return `${await text(stderr.end())}${failure}`
  }
  return { world, client, change, accepts, command }
}

function describeError(error: unknown): string {
  assert.ok(error instanceof Error)
  return `Failed with ${'exitCode' in error ? String(error.exitCode) : error.stack}: ${error.message}`
}

test('after each change, writes begin to fail exactly where the preview said so', async () => {
  const topics = { a: [1, 2, 3], b: [2, 3], c: [1, 2], d: [2], e: [1] }
  const { world, client, change, accepts } = await degraded(topics)
  // The new replica is on the stopped broker, so it never catches up.
  await world.run(reassign(client, [{ topic: 'e', partition: 0, to: [1, 3] }]))
  await world.clock.advance(200)
  assert.deepEqual(world.partition('e', 0)?.addingReplicas, [3])
  const writable = async (): Promise<string[]> => {
    const names = []
    for (const name of Object.keys(topics)) if (await accepts(name)) names.push(`${name}-0`)
    return names
  }
  const stops: string[] = []
  for (const changes of [
    [minIsrOf('a', 2)],
    [minIsrOf('', 2)],
    [minIsrOf('', 3)],
    [minIsrOf('a', null)],
    [minIsrOf('b', 1), minIsrOf('', 1)],
    [minIsrOf('a', 3), minIsrOf('c', 3), minIsrOf('d', 2), minIsrOf('e', 2)],
    [minIsrOf('a', 2), minIsrOf('b', null), minIsrOf('', 3)],
  ]) {
    const findings = await world.run(previewSettings(client, changes))
    const named = findings.filter((it) => it.kind === 'stops-writes').flatMap((it) => it.message.match(/\b[a-e]-0\b/g) ?? [])
    const before = await writable()
    await change(...changes)
    const now = await writable()
    assert.deepEqual(
      named.toSorted(),
      before.filter((it) => !now.includes(it)),
      JSON.stringify(changes),
    )
    stops.push(named.join())
  }
  assert.deepEqual(stops, ['', 'b-0', '', 'a-0', '', 'a-0', 'b-0'])
})

test('the file, the commands, the HTTP API and the hosts show the same findings', async () => {
  const { world, client, change, accepts, command } = await degraded({ t: [1, 2, 3] })
  const { directory } = new World()
  const journal = new Journal(directory, readDescriptionIn(directory), [], () => {})
  const file = join(root, 'same.json')
  const [unclean, dryRun] = ['unclean.leader.election.enable', true]
  const config = { [minIsr]: '3', [unclean]: 'true' }
  const texts = Object.entries(config).map((it) => it.join('='))
  const changes = Object.entries(config).map(([name, value]) => ({ name, operation: 'set', value }) as const)
  const warningsOf = async (run: Parameters<typeof command>[0]) => (await command(run)).match(/(?<=^Warning: ).*/gm)
  for (const [resource, declared, target] of [
    [{ type: 'broker', name: '', changes }, { cluster: { config } }, { cluster: true }],
    [{ type: 'topic', name: 't', changes }, { topics: { t: { config } } }, { topic: 't' }],
  ] as const) {
    const findings = await world.run(previewSettings(client, [resource]))
    assert.deepEqual(
      findings.filter((it) => /\bt\b/.test(it.message)).map((it) => it.kind),
      ['stops-writes', 'weakens'],
    )
    const expected = findings.map((it) => it.message)
    writeFileSync(file, JSON.stringify(declared))
    const resources = await loadResources(declared)
    const shown: Record<string, readonly string[] | null> = {
      apply: await warningsOf(applying({ file: [file], dryRun })),
      'Node API': (await world.run(apply(client, declared, { dryRun }))).warnings,
      Job: await warningsOf((it) => applyOnPods(it, {}, resources, { pods: 3, defaultReplicationFactor: 1, wait: 2_000 })),
      'config set': await warningsOf((it) => set(it, texts, { ...target, dryRun })),
      'HTTP API': (await world.run(impactOf(client, resource))).warnings,
    }
    if (resource.type === 'broker') {
      const settings = changes.map(({ name, value }) => ({ name, before: null, after: value }))
      await command(async (it) => {
        shown['deploy'] = (await new LiveCluster(it, directory, '', journal).previewDefaults(settings)).map(({ message }) => message)
      })
      assert.ok('deploy' in shown)
      // The Job logs drift as a last warning.
      assert.match(shown['Job']?.at(-1) ?? '', /^Cannot check whether broker 3 overrides/)
      shown['Job'] = shown['Job']?.slice(0, -1) ?? null
    } else {
      shown['topic alter'] = await warningsOf((it) => alter(it, 't', { config: texts, dryRun }))
      assert.ok(await accepts('t'))
      shown['kafka-configs'] = await warningsOf((it) => configsOutput(it, { kind: 'configs', topic: 't', changes }))
    }
    for (const [name, messages] of Object.entries(shown)) assert.deepEqual(messages, expected, `${name} for ${resource.type}`)
  }
  await change(minIsrOf('t', 2), minIsrOf('', 3))
  assert.match(await command((it) => remove(it, [minIsr], { topic: 't', dryRun })), /^Warning: Writes .* \(t-0\) would fail/)
})

test('a file that stops writes is refused with status 1 unless that is allowed, and a command asks', async () => {
  const { world, client, change, accepts, command } = await degraded({ t: [1, 2, 3] })
  const declared = { topics: { t: { config: { [minIsr]: 3 } } } }
  const [file, lossy] = [join(root, 'stops.json'), join(root, 'lossy.json')]
  writeFileSync(file, JSON.stringify(declared))
  const both = { topics: { t: { config: { [minIsr]: 3, 'retention.ms': '1h' } } } }
  writeFileSync(lossy, JSON.stringify(both))
  const resources = await loadResources(declared)
  assert.ok(await accepts('t'))
  assert.match(await command(applying({ file: [file] })), /--allow-downtime.*Failed with 1: This plan stops writes/s)
  assert.match(await command(applying({ file: [lossy] })), /--allow-downtime.*Failed with 1: .*--allow-loss/s)
  assert.doesNotMatch(await command(applying({ file: [file], dryRun: true })), /Failed/)
  assert.match(
    await command((it) => applyOnPods(it, {}, resources, { pods: 3, defaultReplicationFactor: 1, wait: 2_000 })),
    /Failed with 1: Writes/,
  )
  await assert.rejects(world.run(apply(client, declared)), { code: 'POLICY_VIOLATION', message: /t-0.*allowDowntime/ })
  await assert.rejects(world.run(apply(client, both)), /allowLoss.*allowDowntime/)
  assert.match(await command((it) => set(it, [`${minIsr}=3`], { topic: 't', dryRun: false }), 'n'), /Stop these writes\?.*Not confirmed/s)
  assert.ok(await accepts('t'))

  assert.doesNotMatch(await command(applying({ file: [file], allowDowntime: true })), /Failed/)
  assert.equal(await accepts('t'), false)
  assert.doesNotMatch(await command(applying({ file: [file] })), /Warning|Failed/)
  await change(minIsrOf('t', 2))
  await world.run(apply(client, declared, { allowDowntime: true }))
  assert.equal(await accepts('t'), false)
})

test("a topic's preview needs no right on the cluster, and a read that fails is a finding", async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const { world, client, change } = await degraded(
    { t: [1, 2, 3] },
    { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' },
  )
  await change(minIsrOf('t', 2), minIsrOf('', 3))
  const cluster = { resourceType: 'CLUSTER', patternType: 'LITERAL', resourceName: 'kafka-cluster' } as const
  await world.run(
    createAcls(client, [
      { ...cluster, principal: 'User:ANONYMOUS', host: '*', permission: 'DENY', operation: 'DESCRIBE_CONFIGS' },
      { ...cluster, principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', operation: 'CLUSTER_ACTION' },
    ]),
  )
  await world.clock.advance(200)
  const kinds = async (resource: ResourceChanges) => (await world.run(previewSettings(client, [resource]))).map((it) => it.kind)
  assert.deepEqual(await kinds(minIsrOf('t', null)), ['stops-writes'])
  assert.deepEqual(await kinds(minIsrOf('', 2)), ['unknown'])
})

test('the preview of a default says that topics may be hidden from the login', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const { world, client } = await degraded({ t: [1, 2] }, { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' })
  const messages = async () => (await world.run(previewSettings(client, [minIsrOf('', 3)]))).map((it) => `${it.kind}: ${it.message}`).join()
  assert.doesNotMatch(await messages(), /unknown/)
  const allTopics = { resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: '*' } as const
  await world.run(createAcls(client, [{ ...allTopics, principal: 'User:other', host: '*', permission: 'ALLOW', operation: 'DESCRIBE' }]))
  await world.clock.advance(200)
  assert.match(await messages(), /,unknown: .*You may not describe all topics/)
})
