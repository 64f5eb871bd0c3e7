// Runs backups with random options in a modelled location, and checks each against what its operators have asked for so far.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import {
  assertMayBePlain,
  chooseKey,
  chooseStorage,
  type Header,
  type KeyFacts,
  previousCandidates,
  type StorageFacts,
  successorCandidates,
} from './key-choice.ts'

interface Run {
  readonly series: string
  readonly passphrase?: string | undefined
  readonly encrypts?: boolean | undefined
  readonly isNewPassphrase?: boolean
  readonly oldPassphrase?: string | undefined
  readonly isInterrupted?: boolean
}

/** The passphrase wraps the key, and encrypts the users. */
interface File extends Omit<Header, 'isOwn'>, Pick<Run, 'series' | 'passphrase'> {
  /** The header stays readable. */
  readonly isDamaged?: boolean
}

type Result = { readonly file: File; readonly warns: boolean } | { readonly refusal: string }

/** Acts on the decisions as `chooseKeys` does, with names in place of keys. */
class Location {
  files: File[] = []
  readonly seen: Set<string>
  private runs = 0

  constructor(seen = new Set<string>()) {
    this.seen = seen
  }

  run(run: Run): Result {
    const { series, passphrase } = run
    const id = `${++this.runs}`.padStart(3, '0')
    const byKind = (kind: Header['kind']): File[] => this.files.filter((it) => it.kind === kind)
    const headers = [...byKind('manifest'), ...byKind('checkpoint')].map((it) => ({ ...it, isOwn: it.series === series }))
    const { kind } = chooseStorage({ headers, encrypts: run.encrypts, hasPassphrase: passphrase !== undefined })
    this.seen.add(kind)
    if (kind === 'flag-needs-passphrase' || kind === 'location-needs-passphrase') return { refusal: kind }
    const isPlain = kind === 'plain-location' || kind === 'plain-by-choice'
    const choice = isPlain ? this.checkUsers(run, headers) : this.keyFor(run, headers, id)
    if ('refusal' in choice) return choice
    const isPlainByChoice = isPlain ? kind === 'plain-by-choice' : undefined
    const file: File = { id, kind: run.isInterrupted ? 'checkpoint' : 'manifest', series, passphrase, isPlainByChoice, ...choice }
    this.files.push(file)
    return { file, warns: kind === 'plain-by-choice' || kind === 'newly-encrypted' }
  }

  private checkUsers({ passphrase, isNewPassphrase }: Run, headers: readonly Header[]): { keyId: undefined } | { refusal: string } {
    const previous = this.newestWithSecrets(previousCandidates(headers, false))
    const isChanged = passphrase !== undefined && previous !== undefined && previous.passphrase !== passphrase
    return isChanged && !isNewPassphrase ? { refusal: 'wrong-passphrase' } : { keyId: undefined }
  }

  private keyFor(run: Run, headers: readonly Header[], id: string): { keyId: string | undefined } | { refusal: string } {
    const created = { keyId: `key ${id}` }
    const previous = this.newestWithSecrets(previousCandidates(headers, true))
    if (previous === undefined) return created
    const choice = chooseKey({
      previousHasKey: previous.keyId !== undefined,
      opensWith: openerOf(previous, run),
      isNewPassphrase: run.isNewPassphrase === true,
      hasOldPassphrase: run.oldPassphrase !== undefined,
    })
    this.seen.add(choice)
    if (choice === 'first-key') return created
    if (choice === 'same-key' || choice === 'rewrapped-key') return { keyId: previous.keyId }
    if (choice !== 'replaced-key') return { refusal: choice }
    const successor = this.newestWithSecrets(successorCandidates(headers, previous))
    return successor !== undefined && successor.passphrase === run.passphrase ? { keyId: successor.keyId } : created
  }

  private newestWithSecrets(candidates: readonly Header[]): File | undefined {
    const files = candidates.flatMap(({ id }) => this.files.filter((it) => it.id === id))
    return files.findLast((it) => !it.isDamaged && it.passphrase !== undefined)
  }
}

function openerOf(file: File, run: Run): KeyFacts['opensWith'] {
  if (file.passphrase === run.passphrase) return 'passphrase'
  return file.keyId !== undefined && file.passphrase === run.oldPassphrase ? 'old-passphrase' : 'neither'
}

/** `Prng.pick` refuses to return undefined. */
function pickOrOmit<T>(random: Prng, items: readonly (T | undefined)[]): T | undefined {
  return items[random.below(items.length)]
}

function someRun(random: Prng): Run {
  const isNewPassphrase = random.chance(0.3)
  return {
    series: random.pick(['a', 'b', 'c']),
    passphrase: pickOrOmit(random, [undefined, undefined, 'one', 'one', 'one', 'two', 'three']),
    encrypts: pickOrOmit(random, [undefined, undefined, undefined, true, false]),
    isNewPassphrase,
    oldPassphrase: isNewPassphrase ? pickOrOmit(random, [undefined, undefined, 'one', 'two']) : undefined,
    isInterrupted: random.chance(0.25),
  }
}

/** `exempt` has the series for which --no-encrypt was passed since they last encrypted, or whose header is forged to say so. */
function checkStorage(run: Run, result: Result, before: readonly File[], exempt: ReadonlySet<string>): void {
  const isEncrypted = before.some((it) => it.keyId !== undefined)
  if ('refusal' in result) {
    const isInnocent = run.passphrase === undefined && run.encrypts !== true
    const needsNoKey = run.encrypts === false || !isEncrypted
    assert.ok(!isInnocent || !needsNoKey, 'a run that needs no passphrase is not refused')
    return
  }
  if (result.file.keyId !== undefined) {
    assert.ok(run.passphrase !== undefined, 'a key has a passphrase')
    assert.notEqual(run.encrypts, false)
    return
  }
  assert.notEqual(run.encrypts, true)
  assert.ok(run.passphrase === undefined || run.encrypts === false, 'a passphrase encrypts the records')
  if (!isEncrypted) return
  assert.ok(result.warns, 'readable records in an encrypted location cause a warning')
  assert.ok(run.encrypts === false || (run.passphrase === undefined && exempt.has(run.series)), 'and were asked for')
}

function checkKey(run: Run, result: Result, before: readonly File[]): void {
  if (run.passphrase === undefined || run.encrypts === false) return
  const readable = before.filter((it) => it.keyId !== undefined && !it.isDamaged)
  const current = readable.findLast((it) => it.series === run.series && it.kind === 'manifest') ?? readable.at(-1)
  if (current === undefined) return
  const keyId = 'file' in result ? result.file.keyId : 'refused'
  if (run.passphrase === current.passphrase) return assert.equal(keyId, current.keyId, 'the right passphrase continues the key')
  if (!run.isNewPassphrase) return assert.equal(keyId, 'refused', 'the passphrase changes only on request')
  if (run.oldPassphrase !== undefined) return assert.equal(keyId, run.oldPassphrase === current.passphrase ? current.keyId : 'refused')
  assert.ok(keyId !== 'refused' && keyId !== current.keyId, 'a leaked passphrase is revoked')
  const holders = before.filter((it) => it.keyId === keyId)
  assert.ok(holders.length === 0 || holders.some((it) => it.passphrase === run.passphrase), 'the passphrase opens the key')
}

test('records are readable, and a key or a passphrase changes, only on request', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 1_500; seed += 1) {
    const random = new Prng(seed)
    const location = new Location(seen)
    const exempt = new Set<string>()
    for (let count = 0; count < 12; count += 1) {
      const run = someRun(random)
      const before = [...location.files]
      const result = location.run(run)
      assert.doesNotThrow(() => checkStorage(run, result, before, exempt), `seed ${seed}`)
      assert.doesNotThrow(() => checkKey(run, result, before), `seed ${seed}`)
      if ('refusal' in result) continue
      if (!run.isInterrupted && run.encrypts === false) exempt.add(run.series)
      if (!run.isInterrupted && result.file.keyId !== undefined) exempt.delete(run.series)

      const victim = random.pick(location.files)
      const edit = (fields: Partial<File>): File[] => location.files.map((it) => (it === victim ? { ...it, ...fields } : it))
      const fault = random.pick(['none', 'none', 'none', 'damage', 'forge', 'old-release', 'prune'])
      if (fault === 'damage') location.files = edit({ isDamaged: true })
      if (fault === 'forge') location.files = edit({ isPlainByChoice: true })
      if (fault === 'forge') exempt.add(victim.series)
      if (fault === 'old-release') location.files = edit({ isPlainByChoice: undefined })
      if (fault === 'prune') location.files = location.files.slice(1)
    }
  }
  const storages = [
    'plain-location',
    'plain-by-choice',
    'encrypted',
    'newly-encrypted',
    'flag-needs-passphrase',
    'location-needs-passphrase',
  ]
  const keys = ['first-key', 'same-key', 'rewrapped-key', 'replaced-key', 'wrong-passphrase', 'wrong-old-passphrase']
  assert.deepEqual(seen, new Set([...storages, ...keys]))
})

/** For each run: its key, or `plain`, or its refusal. A warning adds `!`. */
function resultsOf(runs: readonly Partial<Run>[], location = new Location()): string[] {
  return runs.map((run) => {
    const result = location.run({ series: 'a', ...run })
    return 'refusal' in result ? result.refusal : `${result.file.keyId ?? 'plain'}${result.warns ? '!' : ''}`
  })
}

const first = { passphrase: 'one' }
const change = { passphrase: 'two', isNewPassphrase: true }

test('an exempted series runs without a passphrase, until a run has one', () => {
  const runs = [first, { encrypts: false }, {}, { series: 'b' }, { passphrase: 'one' }, { passphrase: 'one' }, {}]
  const refused = 'location-needs-passphrase'
  assert.deepEqual(resultsOf(runs), ['key 001', 'plain!', 'plain!', refused, 'key 001!', 'key 001', refused])
})

test('a passphrase encrypts a new location, and warns once in a series that was plain', () => {
  assert.deepEqual(resultsOf([first, first]), ['key 001', 'key 001'])
  assert.deepEqual(resultsOf([{}, { ...first, encrypts: false }, first, first]), ['plain', 'plain', 'key 003!', 'key 003'])
})

test('a new series takes the key of the location without a warning', () => {
  assert.deepEqual(resultsOf([first, { series: 'b', passphrase: 'one' }]), ['key 001', 'key 001'])
})

test('an exemption outlasts the last encrypted backup, but --no-encrypt in a plain location creates none', () => {
  const location = new Location()
  resultsOf([first, { encrypts: false }], location)
  location.files = location.files.slice(1)
  const runs = [{}, { series: 'b', encrypts: false }, { ...first, series: 'c' }, {}, { series: 'b' }]
  assert.deepEqual(resultsOf(runs, location), ['plain!', 'plain', 'key 005', 'plain!', 'location-needs-passphrase'])
})

test('a passphrase that encrypts only users is checked against the last three backups of the series', () => {
  const usersOnly = { passphrase: 'one', encrypts: false }
  const lastOf = (between: readonly Partial<Run>[], run: Partial<Run>) => resultsOf([usersOnly, ...between, run]).at(-1)
  assert.equal(lastOf([{}, {}], { passphrase: 'two' }), 'wrong-passphrase')
  assert.equal(lastOf([{}, {}], { passphrase: 'two', encrypts: false }), 'wrong-passphrase')
  assert.equal(lastOf([{}, {}, {}], { passphrase: 'two', encrypts: false }), 'plain')
  assert.equal(lastOf([], { ...change, oldPassphrase: 'one' }), 'key 002!')
  assert.equal(lastOf([], first), 'key 002!')
  assert.equal(resultsOf([first, { series: 'b', passphrase: 'two', encrypts: false }]).at(-1), 'plain!')
})

test('an interrupted change of the passphrase resumes with its key, while another series keeps the old one', () => {
  const other = { series: 'b', passphrase: 'three', isNewPassphrase: true }
  const runs = [first, { ...change, isInterrupted: true }, other, change]
  assert.deepEqual(resultsOf(runs), ['key 001', 'key 002', 'key 003', 'key 002'])
})

test('the second series that changes its passphrase takes the new key of the first', () => {
  assert.deepEqual(resultsOf([first, { ...first, series: 'b' }, change, { ...change, series: 'b' }]).slice(2), ['key 003', 'key 003'])
})

test('a return to an earlier passphrase does not return to its key', () => {
  assert.equal(resultsOf([first, change, { passphrase: 'one', isNewPassphrase: true }]).at(-1), 'key 003')
})

test('a manifest is a candidate once, and the previous backup is not its own successor', () => {
  const previous: Header = { id: '1', kind: 'manifest', isOwn: true, keyId: 'key' }
  assert.deepEqual(previousCandidates([previous], true), [previous])
  assert.deepEqual(successorCandidates([{ ...previous, keyId: 'forged' }], previous), [])
})

test('no headers break an assertion', () => {
  const random = new Prng(1)
  const maybe = (): boolean | undefined => pickOrOmit(random, [undefined, true, false])
  for (let count = 0; count < 5_000; count += 1) {
    const headers = Array.from({ length: random.below(4) }, () => ({
      id: random.pick(['', '1', '2']),
      kind: random.pick(['manifest', 'checkpoint'] as const),
      isOwn: random.chance(0.6),
      keyId: pickOrOmit(random, [undefined, '', 'key']),
      isPlainByChoice: maybe(),
    }))
    assert.doesNotThrow(() => chooseStorage({ headers, encrypts: maybe(), hasPassphrase: random.chance(0.5) }))
  }
})

test('the assertion refuses readable records that nobody has asked for', () => {
  const keyed: Header = { id: '1', kind: 'manifest', isOwn: true, keyId: 'key' }
  const exempt: Header = { id: '2', kind: 'manifest', isOwn: true, isPlainByChoice: true }
  for (const kind of ['plain-location', 'plain-by-choice'] as const) {
    const check = (fields: Partial<StorageFacts>) =>
      assertMayBePlain({ headers: [keyed, exempt], encrypts: undefined, hasPassphrase: false, ...fields }, { kind })
    check({})
    assert.throws(() => check({ encrypts: true }), /--encrypt/)
    assert.throws(() => check({ hasPassphrase: true }), /only with --no-encrypt/)
    assert.throws(() => check({ headers: [], hasPassphrase: true }), /only with --no-encrypt/)
    assert.throws(() => check({ headers: [keyed, { ...exempt, isOwn: false }] }), /only an exempted series/)
  }
})
