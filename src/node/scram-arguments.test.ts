// @needs own-process
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { METADATA_VERSION_LATEST } from '../metadata/metadata-version.ts'
import { decodeRecord } from '../metadata/record-frame.ts'
import { deriveKeys } from '../network/security/sasl/scram-keys.ts'
import { StartProblem } from './exit-codes.ts'
import { scramRecords } from './scram-arguments.ts'

function parse(...values: string[]) {
  return scramRecords(new Prng(1), values, METADATA_VERSION_LATEST).map((value) => {
    const { type, message } = decodeRecord(value)
    assert.ok(type === 'userScramCredential')
    return message
  })
}

test('a password and its salted form give the same credential', () => {
  const salted = pbkdf2Sync('p=[w]', 'salt', 8192, 64, 'sha512').toString('base64')
  const [plain, derived] = parse(
    'SCRAM-SHA-512=[name=alice,iterations=8192,salt=c2FsdA,password="p=[w]"]',
    ` SCRAM-SHA-512=[name="alice",iterations=8192,salt="c2FsdA==",saltedpassword="${salted}"] `,
  )
  assert.deepEqual(plain, derived)
  assert.deepEqual([plain?.name, plain?.mechanism, plain?.iterations], ['alice', 2, 8192])
})

test('by default, each credential has its own salt and 4096 iterations', () => {
  const [a, b] = parse('SCRAM-SHA-256=[name=a,password=secret]', 'SCRAM-SHA-256=[name=b,password=secret]')
  assert.ok(a !== undefined && b !== undefined)
  assert.notDeepEqual(a.salt, b.salt)
  assert.deepEqual(a.storedKey, deriveKeys('SCRAM-SHA-256', 'secret', a.salt, 4096).storedKey)
})

test('an error names the argument and never quotes it', () => {
  const cases = [
    ['hunter2', /expected the form/],
    ['SCRAM-SHA-256=[name=a,password=hunter2', /expected the form/],
    ['hunter2=[name=a,password=b]', /mechanism must be/],
    ['SCRAM-SHA-256=[name=a,password=x,hunter2=y]', /cannot contain a comma/],
    ['SCRAM-SHA-256=[password=hunter2]', /must supply 'name'/],
    ['SCRAM-SHA-256=[name=hunter2]', /one of 'password' or 'saltedpassword'/],
    ['SCRAM-SHA-256=[name=a,password=]', /'password' must not be empty/],
    ['SCRAM-SHA-256=[name=a,saltedpassword=hunter2]', /must supply 'salt'/],
    ['SCRAM-SHA-256=[name=a,salt=c2FsdA,saltedpassword=hunter2!]', /'saltedpassword' is not valid Base64/],
    ['SCRAM-SHA-256=[name=a,password=hunter2,iterations=4095]', /from 4096 to 16384/],
    ['SCRAM-SHA-256=[name=a,password=b,iterations=hunter2]', /from 4096 to 16384/],
  ] as const
  for (const [text, message] of cases) {
    assert.throws(
      () => parse('SCRAM-SHA-256=[name=a,password=b]', text),
      (error) =>
        error instanceof StartProblem &&
        message.test(error.message) &&
        /argument 2/.test(error.message) &&
        !error.message.includes('hunter2'),
      text,
    )
  }
  assert.throws(() => scramRecords(new Prng(1), ['SCRAM-SHA-256=[name=a,password=b]'], 10), /3\.5-IV2/)
})
