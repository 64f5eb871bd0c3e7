import type { RestoredTopic } from './restore-topic.ts'

/** The results of a restore that need the user's attention. */
export function restoreWarnings(topic: RestoredTopic): string[] {
  const { abortedTransactions, hangingPartitions, pendingPartitions } = topic
  const warnings: string[] = []
  if (!topic.hasSettings)
    warnings.push("The topic's settings are lost, so its retention defaults to unlimited. Check its configuration and partition count.")
  if (abortedTransactions > 0)
    warnings.push(`Aborted ${abortedTransactions} transaction${abortedTransactions === 1 ? '' : 's'} that the deletion had left open.`)
  if (hangingPartitions.length > 0)
    warnings.push(
      `A transaction may hang in partition(s) ${hangingPartitions.join(', ')}. Check with "odradek cluster transaction find-hanging".`,
    )
  if (!topic.hasAllGroups) warnings.push('Some group coordinators are unavailable, or run Kafka. Reset the offsets of their groups.')
  if (pendingPartitions.length > 0)
    warnings.push(
      `Partition(s) ${pendingPartitions.join(', ')} do not serve all records yet. Check their end offsets with odradek topic describe.`,
    )
  return warnings
}
