// One of the three processes of the no-op baseline. Its parent (`process-group.mjs`) sends it commands in place of a controller.
//   process.mjs SETTINGS       as JSON
import { connect } from 'node:net'
import { Replicator, listen } from './replicator.mjs'
import { Partitions } from './partitions.mjs'
import { respondImmediately, respondWhenReplicated } from './requests.mjs'

/**
 * @typedef {object} Settings
 * @property {string} directory
 * @property {number} [batchBytes] the workload's batch size
 * @property {{ brokerPort: number, port: number, replays: boolean }} [offload] for clients that need a real broker for requests other than
 *   Produce and Fetch
 */
/** @typedef {{ produce: number, ping: number, replicator: number }} Ports */
/**
 * @typedef {{ join: readonly Ports[] } | { partitions: number } | { idle: readonly Ports[], isController: boolean }} Command acknowledged
 *   once it has been executed
 */

/**
 * The intervals, in ms, of an idle Odradek node's requests. To the controller: heartbeats, voter fetches and metadata fetches. To every
 * leader: follower fetches. Traffic between a controller and the broker of the same node is left out.
 */
const idleIntervalsMs = { toController: [200, 175, 350], toLeader: 2000 }
const message = Buffer.from([0, 0, 0, 60, ...Buffer.alloc(60)])

/** @type {Settings} */
const { directory, batchBytes, offload } = JSON.parse(process.argv[2] ?? '')
const partitions = new Partitions(directory, batchBytes)
const replicator = new Replicator(partitions)

/** @param {readonly Ports[]} others the controller comes first, if it is among them @param {boolean} isController */
function sendIdleTraffic(others, isController) {
  for (const [at, { ping }] of others.entries()) {
    const socket = connect({ port: ping, host: '127.0.0.1', noDelay: true }).resume()
    socket.on('error', () => socket.destroy())
    for (const ms of [idleIntervalsMs.toLeader, ...(at === 0 && !isController ? idleIntervalsMs.toController : [])])
      setInterval(() => socket.write(message), ms)
  }
}

/** @param {Command} command */
async function execute(command) {
  if ('join' in command) await Promise.all(command.join.map((it) => replicator.replicateFrom(it.replicator)))
  else if ('idle' in command) sendIdleTraffic(command.idle, command.isController)
  else await partitions.create(command.partitions)
  process.send?.(partitions.segments.length)
}

if (offload !== undefined) {
  // Imported only when needed, because loading its codecs would add to the measured start-up time
  const { OffloadProxy } = await import('./offload-proxy.mjs')
  await new OffloadProxy(offload.brokerPort, replicator, offload.replays).listen(offload.port)
}
process.on('message', (/** @type {Command} */ command) => void execute(command))
process.on('disconnect', () => process.exit(0))
process.send?.({
  produce: await listen((socket) => respondWhenReplicated(replicator, socket)),
  ping: await listen(respondImmediately),
  replicator: await replicator.listen(),
})
