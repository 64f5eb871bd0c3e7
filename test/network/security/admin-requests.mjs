// Valid and invalid requests of the ACL, SCRAM credential, quota and delegation token APIs, sent in order by a super user.
import { patternTypes, permissions } from './scenarios.mjs'
import { errorName } from './summary.mjs'

const acl = { resourceType: 2, resourceName: 'adm', resourcePatternType: 3, principal: 'User:adm', host: '*', operation: 3 }
const anyAcl = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: 'User:adm', hostFilter: null }
const creation = (changes) => ({ ...acl, permissionType: permissions.allow, ...changes })
const filter = (changes) => ({ ...anyAcl, operation: 1, permissionType: permissions.any, ...changes })
const upsertion = (changes) => ({
  name: 'a',
  mechanism: 1,
  iterations: 4096,
  salt: 'salt',
  saltedPassword: 'x'.repeat(changes.mechanism === 2 ? 64 : 32),
  ...changes,
})
const entity = (names) => Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName }))
const set = (key, value) => ({ key, value, remove: false })
const remove = (key) => ({ key, value: 0, remove: true })
const component = (entityType, matchType, match = null) => ({ entityType, matchType, match })

const step = (api, version, input, body) => ({ api, version, body, name: `${api} ${JSON.stringify(input)}` })
const createAcls = (...changes) => step('createAcls', 3, changes, { creations: changes.map(creation) })
const describeAcls = (changes) => step('describeAcls', 3, changes, filter(changes))
const deleteAcls = (...changes) => step('deleteAcls', 3, changes, { filters: changes.map(filter) })
const describeUsers = (names) => step('describeUserScramCredentials', 0, names, { users: names?.map((name) => ({ name })) ?? null })
function alterUsers(changes, deletions = []) {
  const upsertions = changes
    .map(upsertion)
    .map((it) => ({ ...it, salt: Buffer.from(it.salt), saltedPassword: Buffer.from(it.saltedPassword) }))
  return step('alterUserScramCredentials', 0, { changes, deletions }, { upsertions, deletions })
}
const alterQuotas = (names, ...ops) =>
  step('alterClientQuotas', 1, [names, ...ops.map((op) => `${op.key}${op.remove ? ' removed' : `=${op.value}`}`)], {
    entries: [{ entity: entity(names), ops }],
    validateOnly: false,
  })
const describeQuotas = (strict, ...components) =>
  step('describeClientQuotas', 1, { strict, components: components.map(Object.values) }, { components, strict })

const rate = set('producer_byte_rate', 1e9)
const quotaEntry = { entity: entity({ user: 'twice' }), ops: [rate] }

export const adminRequests = [
  createAcls(),
  createAcls({}),
  createAcls({}, {}),
  createAcls({ resourcePatternType: patternTypes.prefixed, resourceName: 'ad' }, { resourceName: '*', operation: 8 }),
  createAcls({ permissionType: permissions.deny, host: '127.0.0.2' }, { resourceType: 3 }, { resourceType: 5 }),
  createAcls({ resourceType: 6 }, { resourceType: 7, operation: 13 }),
  createAcls({ resourceName: '' }, { operation: 4 }),
  createAcls({ resourceType: 4 }, { resourceType: 4, resourceName: 'kafka-cluster' }),
  ...[0, 1, 99].flatMap((code) =>
    ['resourceType', 'resourcePatternType', 'operation', 'permissionType'].map((field) => createAcls({ [field]: code }, { operation: 8 })),
  ),
  createAcls({ resourcePatternType: patternTypes.match }),
  ...['adm', '', ':', 'User:', 'User:a:b'].map((principal) => createAcls({ principal, resourceName: 'odd' })),
  ...['', 'not an address'].map((host) => createAcls({ host, resourceName: 'odd' })),
  createAcls({ operation: 9, resourceName: 'odd' }),
  describeAcls({}),
  describeAcls({ principalFilter: null, resourceNameFilter: 'odd' }),
  ...Object.values(patternTypes).map((patternTypeFilter) =>
    describeAcls({ resourceTypeFilter: 2, resourceNameFilter: 'adm', patternTypeFilter }),
  ),
  describeAcls({ patternTypeFilter: patternTypes.match, resourceTypeFilter: 3 }),
  describeAcls({ resourceNameFilter: '*' }),
  describeAcls({ resourceNameFilter: '' }),
  describeAcls({ hostFilter: '127.0.0.2' }),
  describeAcls({ operation: 2 }),
  describeAcls({ permissionType: permissions.deny }),
  ...['resourceTypeFilter', 'patternTypeFilter', 'operation', 'permissionType'].flatMap((field) =>
    [0, 99].flatMap((code) => [describeAcls({ [field]: code }), deleteAcls({ [field]: code })]),
  ),
  deleteAcls(),
  deleteAcls({ resourceTypeFilter: 3 }, { resourceTypeFilter: 3 }, { resourceNameFilter: 'none' }),
  deleteAcls({ resourceNameFilter: 'adm', patternTypeFilter: patternTypes.match }),
  describeAcls({}),

  describeUsers(null),
  alterUsers([]),
  alterUsers([{}, { name: 'b', mechanism: 2, iterations: 16_384 }]),
  alterUsers([{ mechanism: 2, iterations: 8192 }]),
  ...[{ name: '' }, { mechanism: 0 }, { mechanism: 9 }, { iterations: 4095 }, { iterations: 16_385 }, { iterations: -1 }].map((changes) =>
    alterUsers([{ name: 'bad', ...changes }, { name: 'c' }]),
  ),
  alterUsers([{ name: 'no-salt', salt: '' }]),
  alterUsers([{ name: 'no-password', saltedPassword: '' }]),
  alterUsers([{ name: 'twice' }, { name: 'twice' }]),
  alterUsers([{ name: 'both' }, { name: 'both', mechanism: 2 }]),
  alterUsers([{ name: 'b' }], [{ name: 'b', mechanism: 2 }]),
  alterUsers([{ name: 'odd =,/%é' }, { name: '__proto__' }]),
  ...[
    { name: '', mechanism: 1 },
    { name: 'a', mechanism: 0 },
    { name: 'missing', mechanism: 1 },
    { name: 'c', mechanism: 2 },
    { name: 'c', mechanism: 1 },
  ].map((deletion) => alterUsers([], [deletion])),
  describeUsers([]),
  describeUsers(['a', 'c', 'missing', '']),
  describeUsers(['a', 'a', 'b']),

  ...[{ user: 'q' }, { user: null }, { 'client-id': 'q' }, { 'client-id': null }, { user: 'q', 'client-id': 'r' }].map((names) =>
    alterQuotas(names, rate),
  ),
  alterQuotas({ user: 'q', 'client-id': null }, set('request_percentage', 150.5), set('controller_mutation_rate', 0.5)),
  alterQuotas({ user: null, 'client-id': 'r' }, set('consumer_byte_rate', 1e9)),
  alterQuotas({ user: '<default>' }, set('consumer_byte_rate', 5)),
  ...[{}, { user: '' }, { 'client-id': '' }, { tenant: 'q' }, { ip: '127.0.0.2' }, { user: 'q', ip: '127.0.0.2' }].map((names) =>
    alterQuotas(names, rate),
  ),
  ...[0, -1, 1.5, 1e19, Number.NaN, Infinity].map((value) => alterQuotas({ user: 'value' }, set('producer_byte_rate', value))),
  alterQuotas({ user: 'q' }, set('unknown', 1)),
  alterQuotas({ user: 'q' }, remove('unknown')),
  alterQuotas({ user: 'q' }, set('connection_creation_rate', 1)),
  alterQuotas({ user: 'q' }, rate, rate),
  alterQuotas({ user: 'partly' }, rate, set('consumer_byte_rate', -1)),
  alterQuotas({ user: 'q' }),
  alterQuotas({ user: 'missing' }, remove('producer_byte_rate')),
  ...['127.0.0.2', null, ''].map((ip) => alterQuotas({ ip }, set('connection_creation_rate', 100_000))),
  ...[1.5, 3e9].map((value) => alterQuotas({ ip: '127.0.0.3' }, set('connection_creation_rate', value))),
  step('alterClientQuotas', 1, 'one entity twice', { entries: [quotaEntry, quotaEntry], validateOnly: false }),
  step('alterClientQuotas', 1, 'one entity type twice', {
    entries: [{ entity: [...entity({ user: 'x' }), ...entity({ user: 'y' })], ops: [rate] }],
    validateOnly: false,
  }),
  alterQuotas({ 'client-id': 'q' }, remove('producer_byte_rate')),
  ...[false, true].flatMap((strict) => [
    describeQuotas(strict),
    describeQuotas(strict, component('user', 0, 'q')),
    describeQuotas(strict, component('user', 1)),
    describeQuotas(strict, component('client-id', 2)),
    describeQuotas(strict, component('user', 2), component('client-id', 0, 'r')),
    describeQuotas(strict, component('ip', 2)),
  ]),
  ...[component('user', 0), component('user', 1, 'q'), component('user', 2, 'q'), component('user', 9), component('', 2)].map((it) =>
    describeQuotas(false, it),
  ),
  describeQuotas(false, component('tenant', 2)),
  describeQuotas(false, component('user', 2), component('user', 1)),
  describeQuotas(false, component('user', 2), component('ip', 2)),

  step('createDelegationToken', 3, {}, { ownerPrincipalType: null, ownerPrincipalName: null, renewers: [], maxLifetimeMs: -1 }),
  step('renewDelegationToken', 2, {}, { hmac: Buffer.alloc(8), renewPeriodMs: -1 }),
  step('expireDelegationToken', 2, {}, { hmac: Buffer.alloc(8), expiryTimePeriodMs: -1 }),
  step('describeDelegationToken', 3, {}, { owners: null }),
].map((request, index) => ({ ...request, name: `super user ${index}: ${request.name}` }))

/** All fields of a response except its error messages. Lists are sorted unless their order matches them to the request. */
export function render(value, field = '') {
  if (/errorCode$/i.test(field)) return errorName(value)
  if (Array.isArray(value)) {
    const entries = value.map((entry) => render(entry))
    const isPositional = field === 'filterResults' || entries.every((entry) => !entry.includes(' '))
    return `[${(isPositional && field !== 'acls' ? entries : entries.sort()).join(', ')}]`
  }
  if (Buffer.isBuffer(value)) return `${value.length} bytes`
  if (value === null || typeof value !== 'object') return value === '' ? '""' : String(value)
  return Object.entries(value)
    .filter(([name]) => !/errorMessage|throttleTimeMs|unknownTags/.test(name))
    .map(([name, it]) => render(it, name))
    .join(' ')
}
