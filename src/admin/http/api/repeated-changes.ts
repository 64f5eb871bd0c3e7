// A browser sends a request again, unasked, if a reused connection closes before the response. That would store a record twice.
import { changeIdHeader } from '../access/session-view.ts'
import { perNode, type RequestContext } from './context.ts'
import { ApiError } from './errors.ts'

/** The repetition follows at once. */
const rememberedChangesMax = 1_000
const changeIdCharsMax = 64

/** Oldest first. */
const recentIds = perNode(() => new Set<string>())

export function refuseRepeatedChange({ node, http }: RequestContext): void {
  const id = http.req.header(changeIdHeader)?.slice(0, changeIdCharsMax)
  if (id === undefined) return
  const ids = recentIds(node)
  if (ids.has(id)) throw new ApiError(503, 'DUPLICATE_REQUEST', 'The node received the request, but its response was lost.')
  ids.add(id)
  if (ids.size > rememberedChangesMax) ids.delete(ids.values().next().value ?? id)
}
