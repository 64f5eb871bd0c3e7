// After a restart, the first node that is up leads every partition. It is imported lazily.
import { setTimeout as sleep } from 'node:timers/promises'
import { electPreferredLeaders } from '../../admin/rebalance/reassignments.ts'
import type { Millis } from '../../base/units.ts'
import type { Layout } from './layout.ts'
import { adminClientOf } from './secure-cluster.ts'

const pollMs: Millis = 100
/** After this time, the controller's periodic rebalance takes over. */
const waitMsMax: Millis = 20_000

/** Elects each preferred leader as soon as it has rejoined its ISR. */
export async function spreadLeaders(layout: Layout): Promise<void> {
  const client = adminClientOf(layout)
  const deadline = performance.now() + waitMsMax
  try {
    while (performance.now() < deadline) {
      const { topics } = await client.metadata(null)
      const misplaced = topics.flatMap(({ name, partitions }) =>
        partitions.filter((it) => it.leaderId !== it.replicaNodes[0]).map((it) => ({ topic: name ?? '', partition: it.partitionIndex })),
      )
      if (misplaced.length === 0) return
      await electPreferredLeaders(client, misplaced)
      await sleep(pollMs)
    }
  } finally {
    client.close()
  }
}
