import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parsePrincipalMapping } from './principal-mapping.ts'

function map(rules: string, subject: string): string | null {
  const parsed = parsePrincipalMapping(rules)
  return 'value' in parsed ? parsed.value(subject) : `problem: ${parsed.problem}`
}

test('the first matching rule applies', () => {
  const rules = 'RULE:^CN=(.*?),OU=Services.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L ,RULE:^.*[Cc][Nn]=([a-z0-9.]*),C=.*$/$1/U,DEFAULT'
  assert.equal(map(rules, 'CN=Billing,OU=Services,O=x'), 'Billing')
  assert.equal(map(rules, 'CN=Alice,OU=Admin,O=x'), 'alice@admin')
  assert.equal(map(rules, 'UID=1,CN=bob,C=DE'), 'BOB')
  assert.equal(map(rules, 'OU=none'), 'OU=none')
  assert.equal(map('RULE:^CN=(a)$/$1/', 'CN=ab'), null)
})

test("replacements follow Java's rules", () => {
  assert.equal(map(String.raw`RULE:^CN=a\/(b),(c)$/\$1\/$2$3$10/`, 'CN=a/b,c'), '$1/c$3b0')
  assert.equal(map('RULE:^CN=(?<user>[^,]+)(,x)?$/${user}$2/', 'CN=a'), 'a')
  // The empty text at the end matches too.
  assert.equal(map('RULE:.*/x/', 'CN=a'), 'xx')
})

test('invalid rules are reported', () => {
  assert.match(map('DEFAULT,RULE:abc', '') ?? '', /^problem: 'RULE:abc' does not start with/)
  assert.match(map('default', '') ?? '', /^problem/)
  assert.match(map('RULE:(?=a)/b/', '') ?? '', /^problem: .*RE2/)
})
