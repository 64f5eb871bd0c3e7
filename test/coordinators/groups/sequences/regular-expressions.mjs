import { cbeat, cdescribe, cjoin } from './steps.mjs'

/** Kafka resolves a regex asynchronously and returns the result in a later heartbeat and epoch. Odradek resolves it at once. */
const epochFields = ['memberEpoch', 'groupEpoch', 'assignmentEpoch']
const firstResponseFields = [...epochFields, 'assignment']

const withRegex = (subscribedTopicRegex, rest = {}, step = {}) =>
  cjoin(
    { subscribedTopicNames: null, subscribedTopicRegex, ...rest },
    { omit: firstResponseFields, save: { epoch: 'memberEpoch' }, ...step },
  )

/** A full heartbeat, whose response contains the whole assignment. */
const fullHeartbeat = (subscribedTopicRegex, rest = {}, step = {}) =>
  cbeat(
    { rebalanceTimeoutMs: 10_000, subscribedTopicNames: null, subscribedTopicRegex, topicPartitions: [], ...rest },
    { omit: epochFields, save: { epoch: 'memberEpoch' }, ...step },
  )

const invalid = [
  ...['[', '(', '*', 'a**', '(?P<a', 'a{2,1}', '\\', '(?=a)', 'a{1001}', '[z-a]', '(?!a)', '(a)\\1', '[[:nonsense:]]', '\\pX', '?a'],
  ...[
    'x{2}{3}{4}(',
    '(?<=a)b',
    'a++',
    '\\8',
    '(?i',
    '[a',
    '[^]',
    ')',
    '+',
    '(?z)a',
    '(?P<1>a)',
    '(?P<n>a)(?P<n>b)',
    '(?P=n)',
    '\\p{Nonsense}',
  ],
  ...['a*+', 'a*?+', 'a{2}*', '[[:alpha:', '\\x{110000}', '\\x', '\\u0041', '\\c', '\\e', '\\i', '(?#comment)'],
]
/** These get the same error code as in Kafka, with a different message. */
const differentMessage = new Set([')', '\\x{110000}'])
/** Valid regexes, each with the number of topics that it matches among regex-a and regex-b. */
const valid = {
  'regex-.*': 2,
  '(?i)REGEX-A': 1,
  'regex-[ab]': 2,
  '^regex-a$': 1,
  'regex-a|regex-b': 2,
  '(?P<x>regex)-a': 1,
  '\\Qregex-a\\E': 1,
  'regex-\\p{Ll}': 2,
  '.{7}': 2,
  '(?s).*-b': 1,
  '[^x]+x-a': 1,
  '\\x72egex-a': 1,
  '\\x{72}egex-a': 1,
  '\\w{5}-[[:alpha:]]': 2,
  '\\Aregex-a\\z': 1,
  '(?:regex)-(?i:A)': 1,
  'regex\\b-a': 1,
  '(?U)regex.*': 2,
  '(?m)^regex-a$': 1,
  'reg(e|x){2}-a': 1,
  'regex-a??': 1,
  '[[:word:]-]+-b': 1,
  '\\162egex-a': 1,
  '|regex-a': 1,
  'regex[-]a': 1,
  'regex-[^[:^alpha:]]': 2,
  'regex-\\pL': 2,
  'regex-[\\D]': 2,
  'r{1}e{0,1000}gex-(a{,3}|b)': 1,
}
/** Valid regexes that match no topic. */
const unmatched = [
  'egex',
  '',
  'regex',
  '\\d+',
  '()',
  '\\p{Greek}',
  'a||b',
  '[]x]',
  '\\07',
  '(?-i)REGEX-A',
  'regex-a\\.',
  '^*',
  '\\C+',
  '(?<name>x)',
  '\\Q',
]

export const regularExpressions = [
  {
    name: 'invalid regular expressions',
    steps: [
      ...invalid.map((regex, index) =>
        withRegex(regex, { groupId: `@-${index}` }, differentMessage.has(regex) ? { omit: [...firstResponseFields, 'errorMessage'] } : {}),
      ),
      withRegex('((a{100}){100}){100}', {}, { differs: 'Odradek rejects a regex that expands to a million steps' }),
    ],
  },
  {
    name: 'valid regular expressions and their matches',
    steps: Object.entries(valid).flatMap(([regex, count], index) => [
      withRegex(regex, { groupId: `@-${index}` }),
      fullHeartbeat(regex, { groupId: `@-${index}` }, { until: { path: 'assignment.topicPartitions.length', is: count } }),
      cdescribe([`@-${index}`], { omit: epochFields }),
    ]),
  },
  {
    name: 'regular expressions that match nothing',
    steps: [
      ...unmatched.map((regex, index) =>
        withRegex(regex, { groupId: `@-${index}` }, { omit: firstResponseFields, save: { [`epoch${index}`]: 'memberEpoch' } }),
      ),
      { pauseMs: 500 },
      ...unmatched.flatMap((regex, index) => [
        cbeat({ groupId: `@-${index}`, memberEpoch: `$epoch${index}` }, { omit: epochFields }),
        cdescribe([`@-${index}`], { omit: epochFields }),
      ]),
    ],
  },
  {
    name: 'combining topic names with a regular expression, and removing it',
    steps: [
      withRegex('regex-a', { subscribedTopicNames: ['t1'] }),
      fullHeartbeat('regex-a', { subscribedTopicNames: ['t1'] }, { until: { path: 'assignment.topicPartitions.length', is: 2 } }),
      cdescribe(['@'], { omit: epochFields }),
      cbeat({ subscribedTopicRegex: '[' }),
      cbeat({ subscribedTopicRegex: '' }, { omit: epochFields }),
      cdescribe(['@'], { omit: epochFields }),
    ],
  },
  {
    name: 'an empty regular expression means no regex subscription',
    steps: [
      cjoin({ subscribedTopicNames: null, subscribedTopicRegex: '' }),
      cjoin({ groupId: '@-2', subscribedTopicNames: [], subscribedTopicRegex: '' }),
      cjoin({ groupId: '@-3', subscribedTopicNames: [] }),
    ],
  },
]
