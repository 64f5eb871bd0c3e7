// The Helm chart's table of settings. A template cannot run the broker's parser, so each key becomes a pattern (RE2) and a range.
const integer = '[+-]?\\d+'
const limits = { short: 2 ** 15, int: 2 ** 31 }

/** Accepts at least every value that the broker accepts. @param {any} key */
function ruleOf({ type, validator }) {
  const { values, anyCase } = validator ?? {}
  if (type === 'boolean') return { pattern: '(?i)true|false', expected: 'true or false' }
  if (values !== undefined) {
    const item = `(${values.join('|')})`
    if (type !== 'list') return { pattern: anyCase ? `(?i)${item}` : item, expected: `one of ${values.join(', ')}` }
    return { pattern: `(${item}(\\s*,\\s*${item})*)${validator.empty ? '?' : ''}`, expected: `a list of ${values.join(', ')}` }
  }
  if (!['short', 'int', 'long', 'double'].includes(type)) return {}
  const range = type in limits ? { min: -limits[type], max: limits[type] - 1 } : {}
  const { min, max } = { ...range, ...validator }
  const bounds = [min === undefined ? [] : `at least ${min}`, max === undefined ? [] : `at most ${max}`].flat().join(' and ')
  const [pattern, noun] = type === 'double' ? ['[+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?[dDfF]?', 'a number'] : [integer, 'an integer']
  return { pattern, min, max, isLong: type === 'long' || undefined, expected: bounds === '' ? noun : `${noun} of ${bounds}` }
}

/** @param {(path: string) => Promise<any>} load imports a compiled module */
export async function chartSettings(load) {
  const { brokerConfigs, dynamicOnlyBrokerConfigs } = await load('config/broker-configs.js')
  const { serverSynonym, topicConfigs } = await load('config/topic-configs.js')
  const { clientKeys, foreignNames } = await load('config/unknown-names.js')
  const rulesOf = (table) => [...table].map(([name, key]) => [name, ruleOf(key)])
  const synonyms = [...topicConfigs.keys()].filter((it) => !brokerConfigs.has(it)).map((it) => [it, serverSynonym(it) ?? ''])
  const sections = {
    broker: rulesOf(brokerConfigs),
    topic: rulesOf(topicConfigs),
    // Names from elsewhere, each with the broker key that was meant, if there is one.
    foreign: [...[...foreignNames, ...dynamicOnlyBrokerConfigs.keys()].map((it) => [it, '']), ...synonyms, ...clientKeys],
  }
  const lines = Object.entries(sections).flatMap(([section, rows]) => [
    `${section}:`,
    ...rows.map(([name, value]) => `  ${name}: ${JSON.stringify(value)}`),
  ])
  return `# Generated from src/config by \`npm run reference\`.\n${lines.join('\n')}\n`
}
