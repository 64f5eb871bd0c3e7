// The ranking of the search. VitePress sends these functions to the browser as text, so each may use only its own arguments.
// The exception is `_splitIntoSections`, which runs during the build.
import { searchEntriesOf } from './search-entries.mjs'

export const miniSearch = {
  _splitIntoSections: (_file, html) => searchEntriesOf(html),
  options: {
    // A name such as min.insync.replicas, NOT_ENOUGH_REPLICAS, node-started or bootstrapServers matches as a whole, and by its words.
    // The = keeps a word such as "kafka" from matching the start of every metric's name.
    tokenize: (html, field) => {
      const text = html.replaceAll(/&#?\w+;/g, ' ')
      const words = text.match(/[\p{L}\p{N}]+/gu) ?? []
      const camelCaseNames = words.filter((word) => /[a-z][A-Z]/.test(word))
      const camelCaseParts = field === undefined ? [] : camelCaseNames.flatMap((name) => name.split(/(?<=[a-z])(?=[A-Z])/))
      const names = text.match(/\b[a-z\d]+(?:[._-][a-z\d]+)+/gi) ?? []
      // Without a capital at the start, which excludes a product such as ZooKeeper.
      const optionNames = camelCaseNames.filter((name) => /^[a-z]/.test(name))
      // A search for the variable KAFKA_LOG_DIRS also finds the setting log.dirs.
      const variables = field === undefined ? names.filter((name) => name.startsWith('KAFKA_')) : []
      const settings = variables.map((name) => name.replace(/^KAFKA_(CFG_)?/, '').replaceAll('_', '.'))
      // Each word of these names is on most pages.
      const products = text.match(/\bkafka (connect|streams)\b/gi) ?? []
      return [...words, ...camelCaseParts, ...[...names, ...optionNames, ...settings, ...products].map((name) => `=${name}`)]
    },
    // Drops the filler words of a question, and common endings, so that "renewing certificates" finds "renew a certificate".
    // `field` is undefined for a word of the question.
    processTerm: (term, field) => {
      const stemOf = (word) => word.replace(/(?<=.{3})(ies|ing|ed|es|e|y|(?<!s)s)$/, '')
      const word = term.toLowerCase()
      if (/^(a|an|and|are|can|do|does|for|how|i|in|is|it|my|of|on|should|the|to|what|where|which|why|with)$/.test(word)) return null
      const stem = stemOf(word)
      if (field === undefined) return stem
      // The manual has one word for each thing. The index also gets the words that readers know from other products.
      const synonyms = [
        ['acl', 'permission'],
        ['add', 'increase'],
        ['console', 'ui', 'gui'],
        ['container', 'docker'],
        ['job', 'task'],
        ['kubernetes', 'k8s'],
        ['letter', 'dlq'],
        ['performance', 'benchmark'],
        ['produce', 'send', 'publish'],
        ['quota', 'throttle'],
        ['record', 'message'],
        ['remove', 'decommission'],
        ['retention', 'ttl'],
        ['rewind', 'replay'],
        ['site', 'datacenter', 'region'],
        ['tls', 'ssl'],
        ['twice', 'duplicate'],
      ]
      return synonyms.find(([own]) => own[0] === stem[0] && stemOf(own) === stem)?.map(stemOf) ?? stem
    },
  },
  searchOptions: {
    boost: { title: 1.5, titles: 1.5, text: 1 },
    // The default b of 0.7 favours short entries, such as rows, over the section that explains a subject.
    bm25: { k: 1.2, b: 0.3, d: 0.5 },
    fuzzy: (term) => (term.length > 4 ? 0.2 : false),
    // A word that is only similar must not displace an exact match.
    weights: { fuzzy: 0.15, prefix: 0.3 },
    boostDocument: (id, term) => {
      if (id.includes('/CHANGELOG')) return 0.3
      // A guide comes before the reference and the examples.
      const pageWeight = /\/(reference|project)\//.test(id) ? 1 : 2
      if (!id.includes('#row_')) return pageWeight
      // A row comes first for its whole name. Hundreds of names contain a word such as "offset", so single words count less.
      if (term.startsWith('=')) return id.includes('/reference/configuration') ? 6 : 3 * pageWeight
      return id.includes('/troubleshooting/') ? 1.5 : 0.4
    },
  },
}
