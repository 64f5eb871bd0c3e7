// `odradek dev --topic`. It is imported lazily.
import { createPartitions, createTopic } from '../../admin/topic-changes.ts'
import { describeTopic } from '../../admin/topics.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { DeclaredTopic } from '../option-parsers.ts'
import type { EventPrinter } from './event-printer.ts'
import type { Layout } from './layout.ts'
import { adminClientOf } from './secure-cluster.ts'

/** Creates the missing topics and partitions. Never deletes any. */
export async function declareTopics(layout: Layout, topics: readonly DeclaredTopic[], printer: EventPrinter): Promise<void> {
  const client = adminClientOf(layout)
  try {
    for (const topic of topics) {
      await createTopic(client, topic).catch((error: unknown) => {
        if (!hasCode(error, 'TOPIC_ALREADY_EXISTS')) throw error
        return maybeAddPartitions(client, topic, printer)
      })
    }
  } finally {
    client.close()
  }
}

async function maybeAddPartitions(client: AdminClient, { name, partitions }: DeclaredTopic, printer: EventPrinter): Promise<void> {
  if (partitions === undefined) return
  const count = (await describeTopic(client, name)).partitions.length
  if (count < partitions) {
    await createPartitions(client, name, partitions)
    printer.note(`topic ${name} grew from ${count} to ${partitions} partitions, so keys may map to other partitions`, 'yellow')
  } else if (count > partitions) {
    printer.note(`topic ${name} keeps its ${count} partitions. To get ${partitions}, delete the topic or use --fresh.`, 'yellow')
  }
}
