// Shows two sites. West mirrors east, and running clients are redirected to west and back. East is then killed under load, west takes
// over, and east returns as its mirror.
//
// The exit status is 0 if no redirected send failed, every acknowledged record is at its offset or set aside, the group skipped nothing,
// and both sites agree.
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual, promisify } from 'node:util'
import kafkajs from 'kafkajs'
import '../../../test/rig/kafkajs-guard.mjs'
import { printer, program, since, startCluster, startNodes, stopClusters, until } from './clusters.mjs'
import { partitions, topic, Writer } from './writer.mjs'

const groupId = 'billing'
const loadMs = 1000
const lagMs = 200
/** Between two records of a partition. It leaves CPU time for six nodes on a small machine. */
const pauseMs = 25
const outputBytesMax = 256 * 1024 * 1024
/** Few enough that the producer gives up before east returns. */
const eastRetries = 5

const brokersOf = (site) => site.layout.bootstrap.split(',')
const argumentsFor = (site, command) => [...command.split(' '), '-b', brokersOf(site)[0]]

async function run(site, command) {
  const options = { maxBuffer: outputBytesMax, env: { ...process.env, ODRADEK_COMMAND_CONFIG: undefined } }
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...argumentsFor(site, command)], options)
  return stdout.trimEnd()
}

async function show(site, command) {
  printer.note(`$ odradek ${argumentsFor(site, command).join(' ')}`, 'cyan')
  printer.line((await run(site, command)).replace(/^(?=.)/gm, ' '.repeat(16)))
}

/** @returns {Promise<{ key: string, partition: number, offset: number }[]>} in the order of partitions and offsets */
async function recordsOf(site, name) {
  const lines = (await run(site, `consume ${name} --to-end -o json`)).split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line)).sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}

function clientOf(site) {
  const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 10 }
  return new kafkajs.Kafka({ clientId: 'demo', brokers: brokersOf(site), logLevel: kafkajs.logLevel.NOTHING, retry })
}

async function joinGroup(site) {
  const consumer = clientOf(site).consumer({ groupId, maxWaitTimeInMs: 100, retry: { restartOnFailure: async () => false } })
  const keys = new Set()
  const firstOffsets = []
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      firstOffsets[partition] ??= Number(message.offset)
      keys.add(String(message.key))
    },
  })
  return { keys, firstOffsets, leave: () => consumer.disconnect() }
}

async function committedOffsets(admin) {
  const [found] = await admin.fetchOffsets({ groupId, topics: [topic] })
  return found.partitions.toSorted((a, b) => a.partition - b.partition).map((it) => Number(it.offset))
}

/** Counts the writer's acknowledged records by where they are now. */
function locate(writer, records, diverged) {
  const offsets = new Map(records.map((it) => [it.key, it.offset]))
  const divergedKeys = new Set(diverged.map((it) => it.key))
  const absent = writer.acks.flat().filter((it) => offsets.get(it.key) !== it.offset)
  const setAside = absent.filter((it) => divergedKeys.has(it.key)).length
  return { inPlace: writer.count() - absent.length, setAside, lost: absent.length - setAside }
}

/** Moves the running clients, and reverses the link. Returns the longest time that a partition acknowledged nothing. */
async function redirect(from, to, writer, group) {
  const start = performance.now()
  await show(to, `mirror promote ${from.name} --redirect --yes`)
  const promoted = performance.now()
  const hasMoved = (acks) => acks.some(({ at, key }) => at > promoted && group.keys.has(key))
  await until(`the clients use ${to.name}`, () => writer.acks.every(hasMoved))
  const pause = `${Math.round(Math.max(...partitions.map((it) => writer.gapMs(it, start, performance.now()))))} ms`
  printer.note(`The same producer and consumer now use ${to.name}. Writes paused for ${pause}`, 'green')
  await show(from, `mirror failback ${to.name} --from ${brokersOf(to)[0]} --yes`)
  return pause
}

// --- Mirroring ---

const begin = performance.now()
printer.note('Starting two clusters of three nodes')
const east = await startCluster('east', { printsEvents: false })
const west = await startCluster('west', { printsEvents: false })
printer.note(`East is ${east.layout.bootstrap}, west is ${west.layout.bootstrap}`)
await show(east, `topic create ${topic} -p ${partitions.length} -r 3`)
await show(west, `mirror create east --from ${brokersOf(east)[0]} --topics ${topic}`)

printer.note(`Producing to east with kafkajs (idempotent, acks=all), and consuming in group ${groupId}`)
const eastGroup = await joinGroup(east)
const movingWriter = new Writer(brokersOf(east), { name: 'moving', pauseMs })
await movingWriter.start()
await sleep(loadMs)
await show(west, 'mirror describe east')

// --- Planned switches ---

const pauseThere = await redirect(east, west, movingWriter, eastGroup)
const pauseBack = await redirect(west, east, movingWriter, eastGroup)
await movingWriter.stop()

// --- Failover ---

const eastWriter = new Writer(brokersOf(east), { name: 'east', retries: eastRetries, pauseMs })
await eastWriter.start()
await until('west mirrors the new records', async () => {
  const mirrored = new Set((await recordsOf(west, topic)).map((it) => it.key))
  return eastWriter.acks.every((it) => mirrored.has(it[0]?.key))
})
printer.note('Letting west fall behind, as it would over a failing network')
await show(west, 'mirror pause east')
await sleep(lagMs)
printer.note(`Killing every node of east (kill -9) after ${eastWriter.count()} acknowledged records`, 'red')
const killed = performance.now()
for (const node of east.nodes) node.kill()
const eastClientsStopped = Promise.allSettled([eastWriter.stop(), eastGroup.leave()])

await show(west, 'mirror failover east --yes')
const westAdmin = clientOf(west).admin()
await westAdmin.connect()
const copiedOffsets = await committedOffsets(westAdmin)
const westWriter = new Writer(brokersOf(west), { name: 'west', pauseMs })
await westWriter.start()
await until('west acknowledges records', () => westWriter.acks.every((it) => it.length > 0))
const outage = since(killed)
printer.note(`West accepts writes ${outage} after the kill`, 'green')
const westGroup = await joinGroup(west)
await sleep(loadMs)
await westWriter.stop()
await until('the group has reached the end', () => westWriter.acks.every((it) => westGroup.keys.has(it.at(-1)?.key)))
await Promise.all([westGroup.leave(), westAdmin.disconnect(), eastClientsStopped])

// --- Failback ---

printer.note('Restarting east')
await startNodes(east)
await run(east, 'health --wait')
await show(east, `mirror failback west --from ${brokersOf(west)[0]} --yes`)
const records = await recordsOf(west, topic)
await until('both sites have the same records', async () => isDeepStrictEqual(await recordsOf(east, topic), records))
const [divergedTopic] = /\S+\.diverged-\w+/.exec(await run(east, 'topic list')) ?? []
const diverged = divergedTopic === undefined ? [] : await recordsOf(east, divergedTopic)
await stopClusters()

// --- Verification ---

const moved = locate(movingWriter, records, [])
const before = locate(eastWriter, records, diverged)
const after = locate(westWriter, records, [])
const duplicated = records.length + diverged.length - new Set([...records, ...diverged].map((it) => it.key)).size
const unacknowledged = records.length + diverged.length - moved.inPlace - before.inPlace - before.setAside - after.inPlace
const skipped = records.filter(({ key }) => !eastGroup.keys.has(key) && !westGroup.keys.has(key)).length
const repeated = [...westGroup.keys].filter((key) => eastGroup.keys.has(key)).length
const faults = movingWriter.errors + moved.lost + before.lost + after.lost + duplicated + skipped
const passed = faults === 0 && isDeepStrictEqual(westGroup.firstOffsets, copiedOffsets)
const verdict = passed
  ? printer.paint('green', 'PASSED: every acknowledged record is at its offset on both sites, or set aside.')
  : printer.paint(
      'red',
      `FAILED: records were refused, lost, duplicated or skipped, or the group did not resume at ${copiedOffsets.join(', ')}.`,
    )

printer.line(`
  To west and back       ${movingWriter.count()} records: ${movingWriter.errors} failed sends, ${moved.lost} lost; pauses of ${pauseThere} and ${pauseBack}
  Acknowledged by east   ${eastWriter.count()} records: ${before.inPlace} mirrored, ${before.setAside} set aside by failback, ${before.lost} lost
  Acknowledged by west   ${westWriter.count()} records: ${after.lost} lost
  In flight at the kill  ${unacknowledged} records were stored but not acknowledged
  Both sites now hold    ${records.length} records at the same offsets: ${duplicated} duplicated
  Consumer group         resumed at offsets ${westGroup.firstOffsets.join(', ')}: ${skipped} skipped, ${repeated} read again
  Outage after the kill  ${outage}, including the failover command

  ${verdict}  (${since(begin)})`)
process.exit(passed ? 0 : 1)
