// Reduces a response of any API to one line with the parts that authorization affects: error codes, the resources that it names, and
// authorized operations. Entries are sorted, because Kafka returns many of them in hash order.
import { ErrorCode } from '../../rig/build.mjs'
import { operations } from './scenarios.mjs'

const errorNames = new Map(Object.entries(ErrorCode).map(([name, code]) => [code, name]))
const nameFields = ['name', 'topic', 'topicName', 'groupId', 'resourceName', 'transactionalId', 'key', 'user']
/** Lists that depend on the node or on other scenarios. Only their presence is reported. */
const opaqueLists = new Set(['brokers', 'configs', 'apiKeys', 'currentVoters', 'nodes', 'resources'])
const ignoredLists = new Set(['supportedFeatures', 'finalizedFeatures', 'observers', 'nodeEndpoints', 'unknownTags', 'activeProducers'])
const omittedOperations = -(2 ** 31)

/** @param {number} code */
export const errorName = (code) => errorNames.get(code) ?? String(code)

/** @param {object} struct @param {string} user names that start with it are written with `@`; those of other scenarios are left out */
export function summarize(struct, user) {
  const name = nameFields.map((field) => struct[field]).find((it) => typeof it === 'string' && it !== '')
  if (name !== undefined && /^(s\d\d|__)/.test(name) && !name.startsWith(user)) return ''
  const parts = name === undefined ? [] : [name.replace(user, '@')]
  for (const [field, value] of Object.entries(struct).sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (/errorCode$/i.test(field)) parts.push(errorName(value))
    else if (/authorizedOperations$/i.test(field)) {
      if (value !== omittedOperations) parts.push(`{${operations.filter((_, code) => value & (1 << code)).join()}}`)
    } else if (field === 'topicId' && name !== undefined && value !== 'A'.repeat(22)) parts.push('id')
    else if (Array.isArray(value) && typeof value[0] === 'object' && !ignoredLists.has(field)) {
      const entries = opaqueLists.has(field) ? [field] : value.map((entry) => summarize(entry, user)).filter(Boolean)
      if (entries.length > 0) parts.push(`[${entries.sort().join(', ')}]`)
    }
  }
  return parts.join(' ')
}
