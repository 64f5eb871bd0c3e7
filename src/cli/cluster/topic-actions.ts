import { describeCluster } from '../../admin/cluster.ts'
import { describeConfigs } from '../../admin/configs.ts'
import { latestTimestamp, listOffsets } from '../../admin/offsets.ts'
import { describeTopics } from '../../admin/topics.ts'
import type { Context } from './context.ts'
import { table } from './output.ts'

export async function describe(context: Context, name: string): Promise<void> {
  const { client } = context
  const partitions = (await describeTopics(client, [name])).flatMap((it) => it.partitions.map((partition) => ({ topic: name, ...partition })))
  const [{ clusterId }, configs, ends] = await Promise.all([
    describeCluster(client),
    describeConfigs(client, [{ type: 'topic', name }]),
    listOffsets(client, partitions, latestTimestamp, { waitForLeaders: false }),
  ])
  context.print({ clusterId, configs, partitions, ends }, () =>
    table(
      ['PARTITION', 'LEADER', 'REPLICAS', 'ISR', 'END-OFFSET'],
      partitions.map((it, at) => [it.partition, it.leader, it.replicas, it.isr, ends[at]?.offset ?? null]),
    ),
  )
}
