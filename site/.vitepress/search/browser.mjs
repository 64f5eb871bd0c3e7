// The search dialog imports this file in place of MiniSearch. It calls only `loadJSON`, and `search` on the result.
import MiniSearch from 'minisearch'
import { search } from './ranking.mjs'
import { indexOptions } from './terms.mjs'

export default {
  loadJSON(json) {
    const index = MiniSearch.loadJSON(json, indexOptions)
    return { search: (question) => search(index, question) }
  },
}
