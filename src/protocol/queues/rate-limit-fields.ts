import { bundledTags } from '../bundled-tags.ts'
import { TaggedField } from '../tagged-field.ts'
import { int32, int64, structs, uuid } from '../schema.ts'

/** In a ShareFetch response, if the group has a rate limit. */
export const queueRateLimitField = new TaggedField(bundledTags, 'QueueRateLimit', { max: int32('0+'), perMs: int64('0+') })

/** In ShareAcknowledge: the returned jobs whose handler was not called. */
export const unusedPermitsField = new TaggedField(bundledTags, 'UnusedPermits', {
  jobs: structs('0+', { topicId: uuid('0+'), partition: int32('0+'), offset: int64('0+') }),
})
