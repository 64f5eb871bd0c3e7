// A browser sends a request again, unasked, if a reused connection closes before the response. That would store a record twice.
import { BoundedCache } from '../../../base/bounded-cache.ts'
import { changeIdHeader } from '../access/session-view.ts'
import { perNode, type RequestContext } from './context.ts'
import { ApiError } from './errors.ts'

/** The repetition follows at once. */
const rememberedChangesMax = 1_000
const changeIdCharsMax = 64

const recentIds = perNode(() => new BoundedCache<string, true>(rememberedChangesMax))

export function refuseRepeatedChange({ node, http }: RequestContext): void {
  const id = http.req.header(changeIdHeader)?.slice(0, changeIdCharsMax)
  if (id === undefined) return
  const ids = recentIds(node)
  if (ids.get(id) === true) throw new ApiError(503, 'DUPLICATE_REQUEST', 'The node received the request, but its response was lost.')
  ids.set(id, true)
}
