import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { JaasError, parseJaasEntries, parseJaasFile } from './jaas.ts'

const file = `// Brokers
KafkaServer {
  a.PlainLoginModule required /* two
  lines */ username="admin" password = 'hunter2'
  "user_a@b"="x\\"y\\\\z\\t\\101 // ;}" user_c=plain-word.1;
  b.ScramLoginModule SUFFICIENT;
};
internal.KafkaServer { c.Module optional home="\${user.home}\${/}x"; };
`
const properties = new Map([['user.home', '/h']])

test('a file has sections, entries, comments, escapes and system properties, with any line ending', () => {
  for (const ending of ['\n', '\r\n', '\r']) {
    const sections = parseJaasFile(file.replaceAll('\n', ending), properties)
    const entries = [...sections].flatMap(([name, own]) => own.map((it) => [name, it.line, it.loginModule, Object.fromEntries(it.options)]))
    assert.deepEqual(entries, [
      [
        'KafkaServer',
        3,
        'a.PlainLoginModule',
        { username: 'admin', password: 'hunter2', 'user_a@b': 'x"y\\z\tA // ;}', user_c: 'plain-word.1' },
      ],
      ['KafkaServer', 6, 'b.ScramLoginModule', {}],
      ['internal.KafkaServer', 8, 'c.Module', { home: '/h/x' }],
    ])
  }
})

test('sasl.jaas.config has no system properties', () => {
  assert.equal(parseJaasEntries('M required password="a${b}";')[0]?.options.get('password'), 'a${b}')
})

function errorOf(text: string): string | null {
  try {
    parseJaasFile(text, properties)
    return null
  } catch (error) {
    assert.ok(error instanceof JaasError)
    return `${error.position.line}:${error.position.column} ${error.message}`
  }
}

test('an error has a position and a remedy', () => {
  const cases = [
    ['S {\n M required p="hunter2"\n};', /^2:24 a semicolon is missing; add one/],
    ['S {\n M required;\n}', /^3:2 a semicolon is missing; end the section/],
    ['S {\n M required;', /^1:1 this section is not closed/],
    ['S {\n M p="hunter2";\n};', /^2:4 expected a control flag/],
    ['S {\n M required u="a";\n p="hunter2";\n};', /^3:2 an option follows the end of an entry/],
    ['S {\n M required p="hunter2;\n};', /^2:15 this quote is not closed/],
    ['S {\n M required p=“hunter2”;\n};', /^2:15 found the character U\+201C.*straight quotes/],
    ['S {\n M required p=ab/hunter2\n;};', /^2:17 found a special character outside quotes/],
    ['S {\n M required p="${hunter2}";\n};', /^2:15 the value refers to a system property/],
    ['# users\nS {};', /^1:1 JAAS comments start with \/\//],
    ['S {};\nS {};', /^2:1 an earlier section has the same name/],
    ['M required p="hunter2";', /^1:3 expected \{ after the name of the section/],
    ['S {}; /* hunter2', /^1:7 this comment is not closed/],
  ] as const
  for (const [text, expected] of cases) {
    assert.match(errorOf(text) ?? '', expected)
    assert.doesNotMatch(errorOf(text) ?? '', /hunter2/)
  }
})

test('a damaged file parses or gives a JaasError without its secrets', () => {
  const random = new Prng(1)
  const characters = '"\'{};=\\/* \n#'
  for (let i = 0; i < 2_000; i++) {
    const at = random.uint32() % file.length
    const text = file.slice(0, at) + characters.charAt(random.uint32() % (characters.length + 1)) + file.slice(at + (i % 3))
    assert.doesNotMatch(errorOf(text) ?? '', /hunter|admin/)
  }
})
