import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { HostedPartition } from '../../broker/replicas/hosted-partition.ts'
import { sleep } from '../campaign/clients/client.ts'
import type { NetworkFaults } from '../campaign/network-faults.ts'
import type { ClusterWorld } from '../cluster-world.ts'
import type { RunContext } from '../restores/context.ts'
import type { Sites } from '../scenario/sites.ts'
import { checkRule } from '../violation.ts'
import type { CombinedOptions } from './options.ts'

/** `world` is the cluster under test. */
export interface CombinedContext extends RunContext {
  readonly options: CombinedOptions & RunContext['options']
  /** The cluster that `world` mirrors. */
  readonly source: ClusterWorld
  readonly sites: Sites
  readonly networkFaults: NetworkFaults
  /** Adds to an outcome of the report. */
  readonly count: (outcome: string, by?: number) => void
  /** Ends the run from a task that nothing awaits yet. */
  readonly fail: (error: unknown) => void
}

const waitMsMax: Millis = 30_000
const retryBackoff: Backoff = { firstMs: 25, maxMs: 1_600 }

/** Repeats an attempt until it resolves with null. Any other result describes an obstacle. @throws Violation */
export async function eventually(
  world: ClusterWorld,
  rule: string,
  attempt: () => Promise<string | null> | string | null,
  limitMs = waitMsMax,
): Promise<void> {
  const deadline = world.clock.mono() + limitMs
  for (let retries = 0; ; retries += 1) {
    const obstacle = await attempt()
    if (obstacle === null) return
    checkRule(world.clock.mono() < deadline, rule, () => `after ${limitMs / 1000} s, ${obstacle}`)
    await sleep(world, backoffMs(retryBackoff, retries))
  }
}

/** The replica of a partition on a running broker. */
export function replicaOn(world: ClusterWorld, node: NodeId, topic: string, partition = 0): HostedPartition | undefined {
  const { incarnation } = world.node(node)
  if (incarnation?.started !== true) return undefined
  return [...incarnation.broker.partitions].find((it) => it.topic === topic && it.partition === partition && it.replica.role !== 'none')
}
