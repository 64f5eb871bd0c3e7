// Load plans, and the assignment of partitions to connections. Each connection goes to one broker and gets some of the partitions that this
// broker leads. Every partition has a connection. If there are more connections than partitions, several connections share a partition.

/** @typedef {{ partition: number, port: number }} PartitionLeader a partition and the port of its leader */

/**
 * @param {readonly PartitionLeader[]} leaders
 * @param {number} connections every leader gets at least one
 * @returns {{ port: number, partitions: number[] }[]}
 */
export function assignConnections(leaders, connections) {
  /** @type {Map<number, number[]>} */
  const byPort = new Map()
  for (const { partition, port } of leaders) byPort.set(port, [...(byPort.get(port) ?? []), partition])
  const brokers = [...byPort].sort(([a], [b]) => a - b)
  return brokers.flatMap(([port, partitions], index) => {
    const connectionCount = Math.max(1, Math.floor((connections + brokers.length - 1 - index) / brokers.length))
    return Array.from({ length: connectionCount }, (_, number) => ({
      port,
      partitions:
        connectionCount >= partitions.length
          ? partitions.slice(number % partitions.length, (number % partitions.length) + 1)
          : partitions.filter((_partition, at) => at % connectionCount === number),
    }))
  })
}

/** @typedef {import('./frames.mjs').Content} Content */

/**
 * @typedef {object} ProducePlan
 * @property {'produce'} kind
 * @property {string} topic
 * @property {readonly PartitionLeader[]} leaders
 * @property {number} connections
 * @property {number} window in-flight requests per connection
 * @property {Content} content
 * @property {boolean} idempotent each connection gets its own producer id
 * @property {number} ratePerSecond requests over all connections; 0 means a closed loop
 * @property {number} warmUpSeconds precedes the measurement
 * @property {number} seconds
 * @property {number} bytesMax the run ends once this many value bytes are acknowledged
 */

/**
 * @typedef {object} FetchPlan
 * @property {'fetch'} kind
 * @property {string} topic
 * @property {readonly PartitionLeader[]} leaders
 * @property {number} connections
 * @property {'beginning' | 'tail'} from beginning: read the existing records once; tail: read new records
 * @property {number} [readers] each has its own connections and reads every partition; 1 by default
 * @property {boolean} [repeats] starts again from the beginning of a partition at its end
 * @property {{ maxWaitMs: number, maxBytes: number, partitionMaxBytes: number }} limits
 * @property {number} warmUpSeconds precedes the measurement of a tail fetch
 * @property {number} seconds the time limit
 */

/**
 * @typedef {object} PingPlan
 * @property {'ping'} kind sends a trivial request at a fixed rate, to measure its latency during other work
 * @property {readonly number[]} ports of the brokers
 * @property {number} everyMs the interval per broker
 * @property {number} seconds
 */

/** @typedef {ProducePlan | FetchPlan | PingPlan} Plan */
