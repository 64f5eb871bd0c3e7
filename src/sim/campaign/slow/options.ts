import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'
import { longAppendDefaults } from '../../../broker/replicas/long-appends.ts'
import type { CampaignOptions } from '../options.ts'
import { defaultClientsOnly } from '../partial/options.ts'

/**
 * The slow parts, with the delays that a seed can draw:
 * - `metadataDisk`: fsyncs of the metadata log, or of all ZooKeeper servers.
 * - `disk`: all fsyncs of a node.
 * - `link`: the one-way latency between a node and all other servers.
 * - `loss`: the same links lose packets. The delay is TCP's first retransmission timeout.
 * - `cpu`: the pauses of a node's threads, which run for a few milliseconds in between.
 */
const delaysMs = {
  metadataDisk: [300, 600, 1_500, 5_000],
  disk: [100, 300, 600, 1_500],
  link: [30, 100, 200, 400],
  loss: [200],
  cpu: [100, 300, 700, 1_500],
} as const

const zookeeperSessionMs: Millis = 6_000

export type SlowPart = keyof typeof delaysMs

/** One lasting slow fault, and a crash during it. */
export interface SlowFaultOptions {
  readonly part: SlowPart
  /** The longest delay. Each one is at least half as long. */
  readonly delayMs: Millis
  readonly lossProbability: number
  readonly slowNodes: number
  readonly victim: 'controller' | 'leader' | 'none'
  /** A crash refuses connections, and a hang does not. */
  readonly failure: 'crash' | 'hang'
  /** The victim restarts while the fault lasts. */
  readonly restarts: boolean
  /** Nodes with a higher id are only brokers. */
  readonly controllers: number
}

export function slowWorkloadOf({ seed, ensemble, longAppendBytes }: CampaignOptions): Partial<CampaignOptions> {
  const prng = new Prng(seed + 41_000_041)
  const nodes = prng.pick([3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 7])
  const part = prng.pick(['metadataDisk', 'disk', 'link', 'loss', 'cpu'] as const)
  const delayMs = prng.pick<Millis>(delaysMs[part])
  const slow: SlowFaultOptions = {
    part,
    delayMs,
    lossProbability: part === 'loss' ? prng.pick([0.02, 0.05, 0.15]) : 0,
    slowNodes: prng.pick([1, prng.between(2, nodes - 1), nodes]),
    victim: prng.pick(['controller', 'controller', 'leader', 'none'] as const),
    failure: prng.chance(0.25) ? 'hang' : 'crash',
    // A starting broker needs writes that fit its configured ZooKeeper timeouts.
    restarts: prng.chance(0.5) && (ensemble === null || delayMs < zookeeperSessionMs / 3),
    controllers: ensemble === null && (nodes > 5 || prng.chance(0.5)) ? 3 : nodes,
  }
  return {
    ...defaultClientsOnly,
    nodes,
    slow,
    // With `flush.messages=1`, every write waits for the slow disk.
    durable: part === 'disk' && prng.chance(0.5),
    // A pause can begin in every write. The limits count delays, and do not allow for appends in steps of a few bytes.
    longAppendBytes: part === 'cpu' ? longAppendDefaults.fromBytes : longAppendBytes,
    ensemble: ensemble === null ? null : { ...ensemble, servers: 3, sessionMs: zookeeperSessionMs, tickMs: 2_000, faults: [] },
  }
}
