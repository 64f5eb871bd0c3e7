import assert from 'node:assert/strict'
import { test } from 'node:test'
import { prefixHeader, removePrefix, rootUrlOf } from './path-prefix.ts'

test('a configured prefix is removed only as whole segments, and the page finds the root', () => {
  for (const [url, ...expected] of [
    ['/kafka', '/', '/kafka/'],
    ['/kafka?a', '/?a', '/kafka/'],
    ['/kafka/topics/a', '/topics/a', '/kafka/'],
    ['/kafka2', '/kafka2', './'],
    ['/groups/a%2Fb?c=/', '/groups/a%2Fb?c=/', '../'],
  ]) {
    const request = { url, headers: {} }
    removePrefix(request, '/kafka')
    assert.deepEqual([request.url, rootUrlOf(request)], expected)
  }
})

test('a forwarded prefix cannot add markup or name another origin', () => {
  for (const prefix of ['//other.example', 'https://other.example', '/\\other.example', '/"><b>', '/$&'])
    assert.equal(rootUrlOf({ url: '/', headers: { [prefixHeader]: prefix } }), './')
})
