import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { type Schema, Validator } from '@cfworker/json-schema'
import { parse } from 'yaml'
import { hasCode } from '../../../network/client/admin-error.ts'
import { loadResources } from './load.ts'
import { parseResources } from './parse.ts'

const sample = `cluster: { config: { log.retention.ms: 30d, num.partitions: null } }
topics:
  orders: { partitions: "6", config: { retention.ms: 7d, cleanup.policy: [compact, delete] } }
  old: { absent: true }
queues:
  - { name: emails, backoff: 30s, rateLimit: { max: 10, per: 1m }, deadLetterConfig: { retention.bytes: 1KiB } }
users:
  mailer:
    acls:
      - { role: consumer, queues: [emails] }
      - { operations: [Read], topics: [emails] }
      - { operations: [describe-configs], topics: [pay], prefixed: true, deny: true, hosts: [10.0.0.1] }
  kept:
  revoked: { acls: [] }
quotas:
  - { user: mailer, clientId: null, producer_byte_rate: 1MiB }
`

function problemsOf(text: string | Buffer): string {
  try {
    parseResources(text, { name: 'f' })
  } catch (error) {
    if (hasCode(error, 'INVALID_ARGUMENT')) return error.message
    throw error
  }
  return assert.fail('The file was accepted.')
}

test('a file declares each kind of resource', () => {
  const { cluster, topics: [orders, old] = [], queues: [emails] = [], users = [], quotas: [quota] = [] } = parseResources(sample)
  assert.deepEqual(Object.fromEntries(cluster?.config ?? []), { 'log.retention.ms': '2592000000', 'num.partitions': null })
  const config = new Map(Object.entries({ 'retention.ms': '604800000', 'cleanup.policy': 'compact,delete' }))
  const written = new Map(Object.entries({ partitions: '6', 'retention.ms': '7d' }))
  assert.deepEqual(orders, { name: 'orders', place: 'resources:3', partitions: 6, config, written })
  assert.equal(old?.absent, true)
  assert.deepEqual([emails?.backoffMs, emails?.rateLimit], [30_000, { max: 10, perMs: 60_000 }])
  assert.equal(emails?.deadLetterConfig?.get('retention.bytes'), '1024')
  const acls = [
    'User:mailer * ALLOW READ TOPIC LITERAL emails',
    'User:mailer * ALLOW DESCRIBE TOPIC LITERAL emails',
    'User:mailer * ALLOW READ GROUP LITERAL emails',
    'User:mailer 10.0.0.1 DENY DESCRIBE_CONFIGS TOPIC PREFIXED pay',
  ]
  assert.deepEqual(
    users.map((user) => user.acls?.map((it) => Object.values(it).join(' '))),
    [acls, undefined, []],
  )
  assert.deepEqual([quota?.entity, quota?.quotas], [{ user: 'mailer', 'client-id': null }, { producer_byte_rate: 1_048_576 }])
})

test('encodings, line ends, JSON and objects give the same resources', async () => {
  const windows = `\ufeff${sample.replaceAll('\n', '\r\n')}`
  for (const it of [windows, Buffer.from(windows, 'utf16le'), `${sample}---\n`])
    assert.deepEqual(parseResources(it), parseResources(sample))
  const textOf = (value: unknown) => JSON.stringify(value, (key, it: unknown) => (key === 'place' ? '' : it instanceof Map ? [...it] : it))
  const object: unknown = parse(sample)
  for (const it of [object, Buffer.from(JSON.stringify(object, null, '\t')), Readable.from([sample])])
    assert.equal(textOf(await loadResources(it)), textOf(parseResources(sample)))
})

test('names and long numbers keep their text', () => {
  const names = ['no', '1e3', '007', '1.10', 'true', '__proto__', 'constructor', 'prototype']
  const config = 'config: { flush.ms: 9223372036854775807 }'
  for (const lines of [names.map((it) => `  ${it}: { ${config} }`), names.map((it) => `- { name: ${it}, ${config} }`)]) {
    const { topics } = parseResources(['%YAML 1.1', '---', 'topics:', ...lines].join('\n'))
    assert.deepEqual(
      topics?.map((it) => `${it.name} ${it.config?.get('flush.ms')}`),
      names.map((it) => `${it} 9223372036854775807`),
    )
  }
})

test("a queue's delay from an export is a topic setting, and jobDelays can only be true", () => {
  const [queue] = parseResources('queues: { jobs: { delay: 10m, jobDelays: true } }').queues ?? []
  assert.deepEqual([queue?.config, queue?.jobDelays], [new Map([['odradek.share.delivery.delay.ms', '600000']]), true])
  assert.throws(() => parseResources('queues: { jobs: { jobDelays: false } }'), /jobDelays.*Expected true/)
})

test('2,000 topics can merge anchors, where own keys and earlier anchors win', () => {
  const lines = Array.from({ length: 2_000 }, (_, at) => `  t${at}: { partitions: 9, <<: [*a, *b] }\n`)
  const { topics = [] } = parseResources(
    `x-a: &a { partitions: 1, replicationFactor: 2 }\nx-b: &b { replicationFactor: 3 }\ntopics:\n${lines.join('')}`,
  )
  assert.equal(topics.filter((it) => it.partitions === 9 && it.replicationFactor === 2).length, 2_000)
})

test('one error lists the problems by line', () => {
  assert.deepEqual(problemsOf('topics:\n  a:\n    partitons: 1\n    config:\n      retension.ms: 1d\nqueue: {}').split('\n'), [
    'f:3: topics.a.partitons: Unknown key. Did you mean "partitions"?',
    'f:5: topics.a.config.retension.ms: Unknown setting. Did you mean "retention.ms"?',
    'f:6: queue: Unknown key. Did you mean "queues"?',
  ])
  assert.match(problemsOf(`topics:\n${'- a b\n'.repeat(60)}`), /\nAnd \d+ more\.$/)
})

const setting = (line: string): string => `topics:\n  a:\n    config:\n      ${line}`
const doubling = Array.from({ length: 20 }, (_, at) => `x-${at + 1}: &a${at + 1} [*a${at}, *a${at}]`).join('\n')
const refusals: Record<string, [string | Buffer, RegExp]> = {
  'an empty file': ['# nothing\n', /is empty/],
  'UTF-32': [Buffer.from('fffe0000', 'hex'), /save it as UTF-8/],
  'a Markdown fence': ['```yaml\ntopics: [a]\n```', /f:1: .*Markdown fence/],
  'a comment in JSON': ['{\n  // note\n  "topics": []\n}', /f:2: .*starts with #/],
  'a no-break space after a key': ['topics:\n  a:\n    partitions:\u00a03\n    config: {}', /f:3: Replace the no-break space \(U\+00A0\)/],
  'a no-break space before a colon': ['topics\u00a0: [a]', /f:1: Replace the no-break space/],
  'a wide space as indentation': ['topics:\n\u3000a: {}', /f:2: Replace the Unicode space \(U\+3000\)/],
  'a tab': ['topics:\n\ta: {}', /f:2: .*not tabs/],
  'a topic in two documents': ['topics: [a]\n---\ntopics: [a]', /^f:3: .*\(f:1\)\. Keep one\.$/],
  'names without brackets': ['users:\n  a:\n    acls:\n    - role: consumer\n      groups: a, b', /f:5: .*or a list, as in \[a, b\]/],
  'names without dashes': ['users:\n  a\n  b', /Expected a list/],
  'a dash without its space': ['topics:\n  -a', /Expected a list/],
  'a repeated key': ['topics:\n  a:\n  a:', /f:3: .*twice/],
  'a circular alias': ['x-a: &a [*a]', /32 levels/],
  'an alias that doubles': [`x-0: &a0 a\n${doubling}`, /500000 values/],
  'a list as an entry': ['topics: { a: [] }', /Expected a map/],
  'a lost indentation': ['topics:\n  a:\n  partitions: 3', /f:3: .*Expected a map/],
  'an inherited key': ['topics: { a: { constructor: 1 } }', /Unknown key/],
  'a blank setting': [setting('retention.ms:'), /f:4: .*value is missing/],
  'a blank setting with the name of a note': [setting('x-vendor:'), /value is missing/],
  'an unknown note': ['topics: { a: { owner: b } }', /Use one of .*description, x-\*/],
  'an ambiguous unit': [setting('retention.ms: 1M'), /as in 7d/],
  'a variable': [setting('retention.ms: ${X}'), /not expanded/],
  'a misspelled value': [setting('cleanup.policy: compcat'), /one of: compact, delete/],
  'a state key': [setting('leader.replication.throttled.replicas: "*"'), /owns this key/],
  'a repeated name': ['users: [a, a]', /Already declared/],
  'a colliding name': ['topics:\n  a.b:\n  a_b:', /f:3: .*topics\.a\.b \(f:2\)/],
  'a part of a queue': ['queues: [a]\ntopics: [a, dlq.a, a.timers]', /(?:by queues\.0.*){3}/s],
  'absent with a field': ['topics: { a: { absent: true, partitions: 1 } }', /either it or partitions/],
  'an invisible character': ['users: [a\u200b]', /U\+200B/],
  'an ACL without operations': ['users: { a: { acls: [{ topics: [a] }] } }', /a role or operations/],
  'a consumer without a group': ['users: { a: { acls: [{ role: consumer, topics: [a] }] } }', /need a group/],
  'a quota without an entity': ['quotas: [{ request_percentage: 1 }]', /Name a user/],
  'a repeated quota': ['quotas: [{ user: a }, { user: a }]', /Already declared/],
}
for (const [name, [text, cause]] of Object.entries(refusals))
  test(`${name} is refused with the cause`, () => assert.match(problemsOf(text), cause))

const annotated = `description: The shop
topics:
  x-ray:
    description: |
      Read it with:
      \`\`\`
      // code
      \`\`\`
    x-owner: { team: a }
    x-blank:
    config: { retention.bytes: 10Gi, x-vendor: 1 }
  description: { absent: true, description: unused }
queues: emails
users:
  a: { description: b, acls: [{ operations: read, topics: orders, hosts: 10.0.0.1, x-ticket: 7 }] }
quotas: [{ user: a, producer_byte_rate: 1Mi, description: c }]
`

test('notes are ignored only as fields, and a single name stands for a list', () => {
  const { topics: [xRay, old] = [], queues = [], users: [user] = [], quotas: [quota] = [] } = parseResources(annotated)
  assert.deepEqual([xRay?.name, old?.name, old?.absent, queues[0]?.name], ['x-ray', 'description', true, 'emails'])
  assert.deepEqual(Object.fromEntries(xRay?.config ?? []), { 'retention.bytes': '10737418240', 'x-vendor': '1' })
  assert.deepEqual(
    user?.acls?.map((it) => Object.values(it).join(' ')),
    ['User:a 10.0.0.1 ALLOW READ TOPIC LITERAL orders'],
  )
  assert.deepEqual(quota?.quotas, { producer_byte_rate: 1_048_576 })
})

test('no error repeats a password', () => {
  for (const it of [' s3cret', 's3cret: x', ' "s3cret', ' *s3cret', ' !s3cret', ' |s3cret', ' { s3cret }', ' { env: s3cret! }'])
    assert.doesNotMatch(problemsOf(`users:\n  a:\n    password:${it}`), /s3cret/)
  assert.doesNotMatch(problemsOf('cluster: { config: { ssl.key.password: s3cret } }'), /s3cret/)
})

test('a password is read on demand, from a variable or beside the file', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-resources-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'r.yaml')
  await assert.rejects(loadResources(path), /Cannot read the resource file/)
  writeFileSync(path, 'users: { a: { password: { file: a.txt } }, b: { password: { env: B } }, c: { password: { env: C } } }')
  const { users: [a, b, c] = [] } = await loadResources(path, { B: 'b', C: '' })
  assert.throws(() => a?.password?.(), /r\.yaml:1: Cannot read the password of user a/)
  writeFileSync(join(directory, 'a.txt'), '\ufeffa \r\n  \r\n')
  assert.deepEqual([a?.password?.(), b?.password?.()], ['a ', 'b'])
  assert.throws(() => c?.password?.(), /C is empty or not set/)
  writeFileSync(join(directory, 'a.txt'), 'a\nb\n')
  assert.throws(() => a?.password?.(), /several lines/)
})

test('the shipped JSON Schema accepts a file, finds mistakes and lists settings', () => {
  const text = readFileSync('deploy/resources.schema.json', 'utf8')
  const validator = new Validator(JSON.parse(text) as Schema, '7')
  for (const it of [sample, annotated]) assert.deepEqual(validator.validate(parse(it)).errors, [])
  for (const it of ['topic: {}', 'topics: { a: { partitons: 1 } }', 'topics: { a: { config: 1 } }', 'users: [{ name: a, password: b }]'])
    assert.equal(validator.validate(parse(it)).valid, false, it)
  assert.match(text, /"log\.retention\.ms".*"retention\.ms"/s)
})
