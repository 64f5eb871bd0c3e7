// Runs the commands of `odradek backup` on a simulated cluster and store.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, type TestContext } from 'node:test'
import { deleteRecords, planDeletion } from '../../admin/records/delete-records.ts'
import { messageOf } from '../../base/log-text.ts'
import { start } from '../../broker/cluster-tests/backups/backup-restore-fixture.test.ts'
import { plaintext } from '../../config/plaintext.ts'
import { DirectoryStore } from '../../node/object-store/directory-store.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { create, prune } from './backup-actions.ts'
import { withStore } from './backup-location.ts'
import { Context } from './context.ts'

export const from = mkdtempSync(join(tmpdir(), 'odradek-backup-'))
after(() => rmSync(from, { recursive: true }))

/** Takes the first backup, `id`. `env` is the commands' environment, which a test may change later. */
export async function setUp(
  t: TestContext,
  topics: readonly string[],
  configs: Record<string, string> = {},
  env: Record<string, string> = {},
) {
  const { world, bucket, store, read } = await start(1, { 'log.retention.check.interval.ms': '1000' })
  for (const name of ['put', 'get', 'list', 'delete'] as const) t.mock.method(DirectoryStore.prototype, name, store[name].bind(store))
  let text = ''
  const output = new PassThrough().on('data', (chunk) => (text += String(chunk)))
  const terminal = { stdin: new PassThrough(), stdout: output, stderr: output, env, onInterrupt: () => {}, exit: () => {} }
  const options = { output: 'table', timeout: 10_000, yes: true } as const
  const context = Object.assign(new Context(terminal, options, { bootstrap: [], security: plaintext }, new AbortController().signal), {
    client: world.admin(),
  })
  // Loads the store's module, for which simulated time would not wait.
  await withStore(context, { from }, () => Promise.resolve())
  /** The output, and then the exit status or the error. */
  const run = async (command: Promise<number>): Promise<string> => {
    text = ''
    const outcome = await world.run(
      command.then((status) => `status ${status}`, messageOf),
      600_000,
    )
    return text + outcome
  }
  const keyed = (value: string) => buildBatch({ timestamp: world.clock.wall() }, [{ key: Buffer.from(value), value: Buffer.from(value) }])
  const write = (topic: string, value: string) => produceRaw(world, 1, { topic, partition: 0 }, keyed(value))
  for (const topic of topics) {
    await createTopic(world, topic, 1, configs)
    await write(topic, 'old')
  }
  const backUp = (trimmed: readonly string[] = []) => run(create(context, [], { to: from, trimmed, allowOmissions: true, dryRun: false }))
  const [, id = ''] = /Created backup (\S+)/.exec(await backUp()) ?? []
  const trim = (topic: string, offset: number) =>
    world.run(planDeletion(context.client, { topic }, { type: 'offset', offset }).then((it) => deleteRecords(context.client, it)))
  const planOfPrune = () => run(prune(context, [], { from, keepLast: 1, dryRun: true }))
  return { world, bucket, context, run, write, backUp, trim, planOfPrune, read, id }
}
