// @needs own-process
import assert from 'node:assert/strict'
import { describe, mock, test } from 'node:test'
import { buildTestBatch, silentLog } from '../../sim/log-world.ts'
import { config, topicId, World } from './fixture.test.ts'

const segment = 'data/t-0/00000000000000000000'

function appendZeros({ disk }: World, path: string, bytes: number): void {
  const file = disk.open(path, { create: true })
  file.write(file.size(), [Buffer.alloc(bytes)])
  file.close()
}

/** Odradek writes three records under broker epoch 12, and stops. */
async function usedByOdradek(stop: 'clean' | 'killed'): Promise<World> {
  const world = new World()
  const directory = await world.opened()
  await directory.markRunning(12)
  const log = await directory.create('t', 0, topicId, config)
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch({}), 4, 0)
  if (stop === 'clean') await directory.closeCleanly(() => 3, 12)
  else directory.abandon()
  return world
}

/** Leaves the files as Kafka does when it is killed while a topic with preallocate=true is open. */
function crashKafka(world: World): void {
  world.disk.remove('data/.kafka_cleanshutdown')
  appendZeros(world, `${segment}.index`, 800)
  appendZeros(world, `${segment}.timeindex`, 1200)
  appendZeros(world, `${segment}.log`, 1000)
}

describe('a log directory that Kafka has used since Odradek', () => {
  for (const stop of ['clean', 'killed'] as const) {
    test(`is recovered and counts as lossy if Kafka crashed (Odradek: ${stop})`, async () => {
      const world = await usedByOdradek(stop)
      crashKafka(world)
      for (const start of ['first start', 'killed before it has registered']) {
        const directory = await world.opened()
        assert.deepEqual([directory.previousBrokerEpoch, directory.logs.get('t-0')?.logEndOffset], [-1, 3], start)
        directory.abandon()
      }
    })

    test(`has Kafka's broker epoch if Kafka shut down cleanly (Odradek: ${stop})`, async () => {
      const world = await usedByOdradek(stop)
      await world.disk.replaceSmall('data/.kafka_cleanshutdown', '{"version":0,"brokerEpoch":40}')
      const directory = await world.opened()
      assert.deepEqual([directory.previousBrokerEpoch, directory.logs.get('t-0')?.logEndOffset], [40, 3])
    })
  }

  test('may have an empty leader epoch checkpoint, which causes no warning', async () => {
    const world = await usedByOdradek('clean')
    await world.disk.replaceSmall('data/t-0/leader-epoch-checkpoint', '')
    const write = mock.method(silentLog, 'write')
    const directory = await world.opened()
    const warnings = write.mock.callCount()
    write.mock.restore()
    assert.deepEqual([directory.logs.get('t-0')?.latestEpoch, warnings], [4, 0])
  })

  test("differs from one with the same zeros after Odradek's own crash, which are corruption", async () => {
    const world = await usedByOdradek('killed')
    appendZeros(world, `${segment}.log`, 1000)
    assert.deepEqual([...(await world.opened()).corrupt.keys()], ['t-0'])
  })
})

test('a clean shutdown leaves the index files that Kafka expects, even for an empty segment', async () => {
  const world = await usedByOdradek('killed')
  const directory = await world.opened()
  directory.logs.get('t-0')?.truncateFullyAndStartAt(7)
  await directory.closeCleanly(() => 7, 12)
  const files = world.disk.list('data/t-0').filter((name) => /\.(log|index|timeindex)$/.test(name))
  assert.deepEqual(files, ['00000000000000000007.index', '00000000000000000007.log', '00000000000000000007.timeindex'])
})
