// How jobs move between the topics of a queue. A group passes a record after it has written the record's successor. So a copy of the
// queue may advance a group, or delete records that the group has read, only when it has the records that the group wrote.
import type { QueueLayout, QueuePart, QueueRole } from './layout.ts'

export const queueMoves = {
  workers: { reads: 'queueTopic', writes: ['deadLetterTopic', 'timerTopic'] },
  movers: { reads: 'timerTopic', writes: ['queueTopic', 'timerTopic', 'deadLetterTopic'] },
  // A retry can append the jobs that stay dead again, and returns a job that died in a move to the timer topic.
  retry: { reads: 'deadLetterTopic', writes: ['queueTopic', 'deadLetterTopic', 'timerTopic'] },
} as const satisfies Record<QueueRole, { readonly reads: QueuePart; readonly writes: readonly QueuePart[] }>

/** In the order of the table, without missing parts. */
export function topicsWrittenBy(layout: QueueLayout, role: QueueRole): string[] {
  return namesOf(layout, queueMoves[role].writes)
}

/** The topics that can hold the successor of a record of `topic`, which can be a part of several queues. */
export function successorTopics(layouts: readonly QueueLayout[], topic: string): string[] {
  const moves = Object.values(queueMoves)
  return [...new Set(layouts.flatMap((layout) => moves.flatMap((it) => (layout[it.reads] === topic ? namesOf(layout, it.writes) : []))))]
}

function namesOf(layout: QueueLayout, parts: readonly QueuePart[]): string[] {
  return parts.flatMap((part) => layout[part] ?? [])
}
