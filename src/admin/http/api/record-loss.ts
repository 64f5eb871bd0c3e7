import * as v from 'valibot'
import { described } from './route.ts'

/** In the preview and the response of every change that can destroy records. */
export const recordLoss = v.object({
  records: described(v.number(), 'An upper bound, from the offsets. It omits `uncounted`.'),
  laterRecords: described(v.number(), 'Further records that stay for now, but expire sooner than before.'),
  uncounted: described(v.array(v.string()), 'The partitions, or other parts, that may lose records but cannot be counted.'),
  topics: v.array(v.object({ topic: v.string(), records: v.number() })),
  affectedTopics: described(
    v.nullable(v.array(v.string())),
    'The topics that lose records now, later or in an unknown amount. Null if some of the records belong to no known topic.',
  ),
  message: v.string(),
})

/** In a request. */
export const lossNames = described(
  v.optional(v.array(v.pipe(v.string(), v.regex(/^[\w.:-]{1,300}$/, 'It must be a name from the preview')))),
  "The preview's `allowLoss`. Any other loss refuses the change.",
)
/** In a preview. */
export const neededLossNames = described(v.array(v.string()), 'The names that accept the losses of this change.')

/** In a preview. */
export const previewedBound = described(v.string(), 'Pass it as the query parameter `bound`, so that the change covers only this count.')
/** The query of a change that stops at the bound. */
export const sparingQuery = v.object({ bound: described(v.optional(v.string()), "The preview's `bound`. Later jobs stay.") })
/** The query of a change that takes all records or none. */
export const refusingQuery = v.object({
  bound: described(v.optional(v.string()), "The preview's `bound`. A higher count refuses the change with POLICY_VIOLATION."),
})
