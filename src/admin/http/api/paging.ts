import * as v from 'valibot'
import { integerParam } from './route.ts'

const pageItemsMax = 1_000

/** The query parameters of a list that the server searches, sorts and pages. The first key is the default. */
export function pageParams<const Keys extends readonly [string, ...string[]]>(sortKeys: Keys) {
  return {
    search: v.optional(v.pipe(v.string(), v.description('Part of the name, in any case.')), ''),
    sort: v.optional(v.picklist(sortKeys), sortKeys[0]),
    order: v.optional(v.picklist(['asc', 'desc']), 'asc'),
    offset: v.optional(integerParam(0), '0'),
    limit: v.optional(integerParam(1, pageItemsMax), '50'),
  }
}
