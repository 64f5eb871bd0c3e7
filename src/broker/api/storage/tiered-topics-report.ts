import { type TieredTopicHealth, tieredTopicsField } from '../../../protocol/health-fields.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { ServedDirectory } from '../context.ts'

/** Adds one entry for each tiered topic and each of `topicProblems`, so that `health` need not ask for every partition. */
export function withTieredTopics<R extends Tagged>(
  response: R,
  directories: readonly ServedDirectory[],
  topicProblems: readonly TieredTopicHealth[] = [],
): R {
  const topics = new Map<string, TieredTopicHealth>()
  for (const directory of directories.filter((it) => !it.offline)) {
    for (const partition of directory.partitions) {
      const status = directory.remoteStatus?.(partition)
      if (status === undefined) continue
      const { uploadLagBytes = 0, uploadLagMs = 0, problem = '', isUnsafe = false } = topics.get(partition.topic) ?? {}
      const isFirstUnsafe = !isUnsafe && status.isUnsafe
      topics.set(partition.topic, {
        name: partition.topic,
        uploadLagBytes: uploadLagBytes + status.uploadLagBytes,
        uploadLagMs: Math.max(uploadLagMs, status.uploadLagMs),
        problem: problem === '' || isFirstUnsafe ? status.problem : problem,
        isUnsafe: isUnsafe || isFirstUnsafe,
      })
    }
  }
  const entries = [...topics.values(), ...topicProblems]
  return entries.length === 0 ? response : { ...response, ...tieredTopicsField.write({ topics: entries }, response) }
}
