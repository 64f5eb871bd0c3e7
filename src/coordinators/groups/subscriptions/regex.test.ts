import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { stepsOf } from '../../../base/regex-steps.ts'
import { compileRegex, isInvalid, regexCharactersMax, regexStepsMax } from '../../../base/regex.ts'
import { invalidRegexMessage, matchingTopics } from './regex.ts'

function errorOf(expression: string): string | null {
  const regex = compileRegex(expression)
  return isInvalid(regex) ? invalidRegexMessage(regex) : null
}

function matched(expression: string, ...names: string[]): string[] {
  return matchingTopics(compileRegex(expression), names)
}

describe('a subscription regex', () => {
  test('may nest 250 groups, as a generated alternation does', () => {
    const names = Array.from({ length: 251 }, (_, at) => `t${at}`)
    const expression = names.reduce((inner, name) => `(${inner}|${name})`)
    assert.deepEqual(matched(expression, 't7', 't251'), ['t7'])
    assert.match(errorOf(`(${expression}|t251)`) ?? '', /nests too deeply/)
  })

  test('matches whole names only', () => {
    assert.deepEqual(matched('foo', 'foo', 'foobar', 'xfoo'), ['foo'])
    assert.deepEqual(matched('foo.*', 'foo', 'foobar', 'xfoo'), ['foo', 'foobar'])
    assert.deepEqual(matched('^foo$', 'foo', 'foobar'), ['foo'])
    assert.deepEqual(matched('foo|bar', 'foo', 'bar', 'foobar'), ['foo', 'bar'])
    assert.deepEqual(matched('', 'foo'), [])
  })

  test('uses RE2 syntax', () => {
    assert.deepEqual(matched('(?i)FOO-[[:digit:]]+', 'foo-1', 'foo-x'), ['foo-1'])
    assert.deepEqual(matched('(?P<name>a+)\\.b', 'aa.b', 'aaxb'), ['aa.b'])
    assert.deepEqual(matched('\\Qa.b\\E', 'a.b', 'axb'), ['a.b'])
  })

  test('also matches internal topics', () => {
    assert.deepEqual(matched('.*', '__consumer_offsets', 't'), ['__consumer_offsets', 't'])
  })

  test("is rejected with Kafka's message if it is invalid", () => {
    assert.equal(errorOf('['), 'SubscribedTopicRegex `[` is not a valid regular expression: missing closing ].')
    assert.equal(errorOf('('), 'SubscribedTopicRegex `(` is not a valid regular expression: missing closing ).')
    assert.equal(errorOf('a**'), 'SubscribedTopicRegex `a**` is not a valid regular expression: invalid nested repetition operator.')
    for (const bad of ['(?=a)', 'a\\1', '\\Z', 'x{2,1}', '*', '\\', 'a{1001}', '(?<=a)b']) assert.notEqual(errorOf(bad), null, bad)
  })

  test('is rejected if it is too expensive to match', () => {
    assert.match(errorOf('a'.repeat(regexCharactersMax + 1)) ?? '', /longer than/)
    assert.match(errorOf(`(${'ab'.repeat(100)}){1000}`) ?? '', /more than/)
    assert.match(errorOf('a{1000}'.repeat(100)) ?? '', /more than/)
    assert.match(errorOf('('.repeat(5000)) ?? '', /valid/)
  })

  test('matches in time linear in the length of the name', () => {
    assert.deepEqual(matched('(x+x+)+y', 'x'.repeat(249)), [])
    assert.deepEqual(matched('(.*a){20}', 'a'.repeat(249)), ['a'.repeat(249)])
  })

  test('is cached while in use and evicted eventually', () => {
    const first = compileRegex('cached')
    assert.equal(compileRegex('cached'), first)
    for (let other = 0; other < 300; other++) compileRegex(`other${other}`)
    assert.notEqual(compileRegex('cached'), first)
  })
})

describe('the step count of a regex', () => {
  test('includes expanded repetitions', () => {
    assert.equal(stepsOf('abc'), 3)
    assert.equal(stepsOf('a{50}'), 50)
    assert.equal(stepsOf('ab{2,5}'), 6)
    assert.equal(stepsOf('(ab){50}'), 200)
    assert.equal(stepsOf('((a{10}){10}){10}'), 1220)
    assert.equal(stepsOf('[]a-z]{3}'), 3)
    assert.equal(stepsOf('[^]{3}]x'), 2)
    assert.equal(stepsOf('\\({3}'), 3)
    assert.equal(stepsOf('a{,3}'), 5)
  })

  test('is also defined for invalid expressions', () => {
    for (const odd of ['', ')', '))((', '[', '[\\', '\\', '{3}', '{', 'a{999999999}{999999999}']) assert.ok(stepsOf(odd) >= 0)
  })

  test('stays below the limit for a realistic expression', () => {
    const topics = Array.from({ length: 150 }, (_, at) => `orders-of-region-${at}-[0-9]{3}`).join('|')
    assert.ok(stepsOf(topics) < regexStepsMax)
  })
})
