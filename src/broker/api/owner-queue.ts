import { accessOf } from '../../network/server/authorization/access.ts'
import type { RequestContext } from '../../network/server/handlers.ts'
import { apis } from '../../protocol/apis.ts'
import { ownerQueueField } from '../../protocol/queues/owner-queue.ts'
import type { Tagged } from '../../protocol/schema.ts'

/** Names the queue in the entries of its parts, if the request asks for that and its sender may describe the queue. */
export function withOwnerQueues<Entry extends Tagged>(
  request: Tagged,
  context: RequestContext,
  entries: Entry[],
  queueOf: (entry: Entry) => string | null,
): Entry[] {
  if (ownerQueueField.read(request) === null) return entries
  return entries.map((entry) => {
    const queue = queueOf(entry)
    const isVisible = queue !== null && accessOf(context).has(apis.metadata.rules.topic, queue)
    return isVisible ? { ...entry, ...ownerQueueField.write({ queue }, entry) } : entry
  })
}
