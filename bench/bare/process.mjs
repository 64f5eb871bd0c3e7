// One of three processes of Node that are no brokers, and do the least of a broker's work. Its parent (`trio.mjs`) tells it what a controller would.
//   process.mjs SETTINGS       as JSON
import { connect } from 'node:net'
import { Copies, listen } from './copies.mjs'
import { Partitions } from './partitions.mjs'
import { answerAtOnce, answerWhenCopied } from './requests.mjs'

/**
 * @typedef {object} Settings
 * @property {string} folder
 * @property {number} [batchBytes] of the load
 * @property {{ brokerPort: number, port: number, replays: boolean }} [standIn] for clients that need the answers of a real broker to all that does not weigh
 */
/** @typedef {{ produce: number, ping: number, copies: number }} Ports */
/** @typedef {{ join: readonly Ports[] } | { partitions: number } | { rest: readonly Ports[], isController: boolean }} Order each is answered when it is carried out */

/**
 * What a node of ours sends to others at rest, in ms: to the controller its heartbeats and its fetches as a voter and as a broker, to each a follower's. What a
 * controller hears from its own broker is left out.
 */
const paces = { toController: [200, 175, 350], toLeader: 2000 }
const message = Buffer.from([0, 0, 0, 60, ...Buffer.alloc(60)])

/** @type {Settings} */
const { folder, batchBytes, standIn } = JSON.parse(process.argv[2] ?? '')
const partitions = new Partitions(folder, batchBytes)
const copies = new Copies(partitions)

/** @param {readonly Ports[]} others the controller first, if it is one of them @param {boolean} isController */
function rest(others, isController) {
  for (const [at, { ping }] of others.entries()) {
    const socket = connect({ port: ping, host: '127.0.0.1', noDelay: true }).resume()
    socket.on('error', () => socket.destroy())
    for (const ms of [paces.toLeader, ...(at === 0 && !isController ? paces.toController : [])])
      setInterval(() => socket.write(message), ms)
  }
}

/** @param {Order} order */
async function carryOut(order) {
  if ('join' in order) await Promise.all(order.join.map((it) => copies.takeFrom(it.copies)))
  else if ('rest' in order) rest(order.rest, order.isController)
  else await partitions.make(order.partitions)
  process.send?.(partitions.segments.length)
}

if (standIn !== undefined) {
  // Not before: its codecs would count for the time of a start
  const { StandIn } = await import('./stand-in.mjs')
  await new StandIn(standIn.brokerPort, copies, standIn.replays).listen(standIn.port)
}
process.on('message', (/** @type {Order} */ order) => void carryOut(order))
process.on('disconnect', () => process.exit(0))
process.send?.({
  produce: await listen((socket) => answerWhenCopied(copies, socket)),
  ping: await listen(answerAtOnce),
  copies: await copies.listen(),
})
