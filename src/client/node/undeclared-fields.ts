// Finds the fields of a JSON value that a Standard Schema removes. Such a schema cannot be inspected, only run.
//
// A field that the output lacks is only a candidate, because a transform may have renamed it. It is undeclared if the output stays the same
// without the field, with an invalid value in it, and with another value of its type. Fields are removed from the input: the output may
// not be a valid input.
//
// `.catch()` passes that test if the field holds the fallback. So a field is also declared if the schema reads it by name, and the output
// has its value under a new key. A read alone is no proof, because a union also runs the branches that do not match.
import { isDeepStrictEqual, types } from 'node:util'
import { shownKey } from '../../schemas/json/field-paths.ts'
import type { JsonFormat } from '../../schemas/json/large-integers.ts'
import { isPromise, type MaybePromise } from '../values.ts'

/** Bounds the candidates that get their own runs of the schema, each on a copy of the whole value. */
const probesMax = 200
/** Bounds the characters that are copied to check a large value entry by entry. This many take some seconds. */
const splitCharsMax = 50_000_000
/** The outermost objects that are tried for such a split. */
const splitAttemptsMax = 50
/** A deeper value is refused, before it overflows the stack. */
const depthMax = 500
const invalidValue = Symbol('undeclared field')
const emptyLeaf = Symbol('empty object or array')

type Fields = Record<string, unknown>
/** Yields each value that the schema must check, and receives the schema's output or its error. */
type Steps<T> = Generator<unknown, T, unknown>
/** Returns a new copy of the value's JSON form. */
type Copy = () => unknown
/** Whether each path is undeclared. */
type Verdicts = Map<string, boolean>

/** The innermost object around a field that has a counterpart in the output. */
interface Holder {
  readonly given: Fields
  readonly kept: unknown
}

/** One field, in every item of the arrays above it. */
interface Candidate {
  readonly id: string
  readonly path: string
  readonly key: string
  /** The keys that lead to each object with this field. */
  readonly parents: string[][]
  /** For each of `parents`. */
  readonly holders: Holder[]
}

interface Found {
  readonly found: readonly Candidate[]
  readonly isComplete: boolean
}

/** The reduced copies of a split share one budget. */
interface Splitter {
  readonly format: JsonFormat
  charsLeft: number
}

export interface UndeclaredFields {
  readonly paths: readonly string[]
  /** False if the value has more candidates than can be checked. */
  readonly isComplete: boolean
  /** Null if the output may hold one of the fields where no comparison sees it. */
  readonly valueWithout: () => object | null
}

/** `output` is the schema's output for the value. `validate` throws or rejects for an invalid value. */
export function findUndeclared(
  format: JsonFormat,
  text: string,
  output: unknown,
  validate: (value: unknown) => unknown,
): MaybePromise<UndeclaredFields> {
  const steps = report(format, text, output)
  function run(first: ReturnType<typeof steps.next>): MaybePromise<UndeclaredFields> {
    let step = first
    while (step.done !== true) {
      try {
        const result = validate(step.value)
        if (isPromise(result))
          return result.then(
            (it) => run(steps.next(it)),
            (error: unknown) => run(steps.throw(error)),
          )
        step = steps.next(result)
      } catch (error) {
        step = steps.throw(error)
      }
    }
    return step.value
  }
  return run(steps.next())
}

function* report(format: JsonFormat, text: string, output: unknown): Steps<UndeclaredFields> {
  const copy = (): unknown => format.parse(text)
  const { found, isComplete } = yield* search(copy, output, { format, charsLeft: splitCharsMax })
  return {
    paths: [...new Set(found.map((it) => it.path))],
    isComplete,
    valueWithout: () =>
      [...new Set(found.flatMap((it) => it.holders))].some((it) => mayHideData(it.kept, it.given)) ? null : replaced(copy, found),
  }
}

function* search(copy: Copy, output: unknown, splitter: Splitter): Steps<Found> {
  const whole = yield* searchWhole(copy, output)
  if (whole.isComplete) return whole
  for (const keys of outermostObjects(copy())) {
    const found = yield* searchEntries(copy, keys, splitter)
    // A field without an effect on a reduced value may have one on the whole value.
    if (found !== null && (found.length === 0 || (yield* areIgnored(copy, output, found)))) return { found, isComplete: true }
  }
  return whole
}

function* searchWhole(copy: Copy, output: unknown): Steps<Found> {
  const verdicts: Verdicts = new Map()
  // The schema may have changed the copy that it got.
  const input = copy()
  for (let probes = 0; ;) {
    const all = candidatesOf(input, output, verdicts)
    const found = all.filter((it) => verdicts.has(it.id))
    const open = all.filter((it) => !verdicts.has(it.id))
    if (open.length === 0) return { found, isComplete: true }
    const renamed = yield* renamedAmong(copy, input, open)
    for (const { id } of renamed) verdicts.set(id, false)
    if (renamed.length > 0) continue
    if (yield* areIgnored(copy, output, all)) return { found: all, isComplete: true }
    probes += open.length
    if (probes > probesMax) return { found, isComplete: false }
    for (const candidate of open) {
      const isIgnored = open.length > 1 && (yield* areIgnored(copy, output, [...found, candidate]))
      verdicts.set(candidate.id, isIgnored)
      if (isIgnored) found.push(candidate)
    }
  }
}

/**
 * Checks the value once for each entry of the object at `keys`, without the other entries. The work for a record thus grows only linearly.
 * Null if the schema needs the other entries, or if the budget is used up.
 */
function* searchEntries(copy: Copy, keys: readonly string[], splitter: Splitter): Steps<Candidate[] | null> {
  const found = new Map<string, Candidate>()
  try {
    const root = copy() as Fields
    const parent = fieldsAt(root, keys)
    const entries = Object.entries(parent)
    for (const [key] of entries) Reflect.deleteProperty(parent, key)
    for (const [key, value] of entries) {
      Object.defineProperty(parent, key, { value, enumerable: true, configurable: true })
      const text = splitter.format.stringify(root)
      Reflect.deleteProperty(parent, key)
      const reduced = (): unknown => {
        splitter.charsLeft -= text.length
        return splitter.format.parse(text)
      }
      if (splitter.charsLeft < text.length) return null
      const result = yield* search(reduced, yield reduced(), splitter)
      if (!result.isComplete) return null
      for (const it of result.found) found.set(JSON.stringify([it.key, it.parents]), it)
    }
    return [...found.values()]
  } catch {
    return null
  }
}

/** The keys that lead to the objects with several entries, in breadth-first order. */
function outermostObjects(root: unknown): string[][] {
  const paths: string[][] = []
  const queue = isObject(root) ? [{ fields: root, keys: [] as string[] }] : []
  for (const { fields, keys } of queue) {
    const entries = Object.entries(fields)
    if (entries.length > 1 && !Array.isArray(fields) && paths.push(keys) === splitAttemptsMax) break
    for (const [key, child] of entries) if (isObject(child)) queue.push({ fields: child, keys: [...keys, key] })
  }
  return paths
}

/** The candidates that the schema reads by name, and whose values the output has under new keys. */
function* renamedAmong(copy: Copy, input: unknown, candidates: readonly Candidate[]): Steps<Candidate[]> {
  const leaves = new Map<Holder | undefined, Set<unknown>>()
  const isInOutput = (value: unknown, holder: Holder | undefined): boolean =>
    leaves.getOrInsertComputed(holder, () => newLeavesOf(holder?.kept, holder?.given)).has(leafOf(value))
  const moved = candidates.filter(({ key, parents, holders }) =>
    parents.every((keys, at) => isInOutput(fieldsAt(input, keys)[key], holders[at])),
  )
  if (moved.length === 0) return []
  const reads = new Set<string>()
  try {
    yield watched(copy(), [], reads)
  } catch {
    return []
  }
  return moved.filter(({ key, parents }) => parents.every((keys) => reads.has(JSON.stringify([...keys, key]))))
}

/** Adds the path of each field that is read before the keys of its object are listed. Changes `value`. */
function watched(value: unknown, keys: readonly string[], reads: Set<string>): unknown {
  if (!isObject(value)) return value
  for (const [key, child] of Object.entries(value)) if (isObject(child)) value[key] = watched(child, [...keys, key], reads)
  if (Array.isArray(value)) return value
  let isListed = false
  return new Proxy(value, {
    ownKeys(target) {
      isListed = true
      return Reflect.ownKeys(target)
    },
    get(target, key): unknown {
      if (!isListed && typeof key === 'string') reads.add(JSON.stringify([...keys, key]))
      return Reflect.get(target, key)
    },
  })
}

/** All empty objects and arrays count as one leaf, because a fallback is often empty. */
function leafOf(value: unknown): unknown {
  return isObject(value) && Object.keys(value).length === 0 ? emptyLeaf : value
}

/** The values at any depth below those keys of `output` that `given` lacks. */
function newLeavesOf(output: unknown, given: Fields = {}): Set<unknown> {
  const valuesOf = (fields: unknown, except: Fields = {}): unknown[] =>
    Object.entries(isObject(fields) && !ArrayBuffer.isView(fields) ? Object.getOwnPropertyDescriptors(fields) : {}).flatMap(
      ([key, it]): unknown[] => (it.enumerable === true && !Object.hasOwn(except, key) ? [it.value] : []),
    )
  const values = new Set(valuesOf(output, given))
  for (const value of values) for (const child of valuesOf(value)) values.add(child)
  return new Set([...values].map(leafOf))
}

/** Also looks inside the candidates that have turned out to be declared. */
function candidatesOf(input: unknown, output: unknown, verdicts: Verdicts): Candidate[] {
  const candidates = new Map<string, Candidate>()
  const keys: string[] = []
  function visit(given: Fields, kept: unknown, outer?: Holder): void {
    if (isOpaque(kept)) return
    if (keys.length >= depthMax) throw new Error(`cannot look for undeclared fields below ${depthMax} levels; use undeclaredFields: 'keep'`)
    const holder = isObject(kept) || outer === undefined ? { given, kept } : outer
    for (const key of Object.keys(given)) {
      const property = propertyOf(kept, key)
      if (property === undefined && !Array.isArray(given) && maybeAdd(key, holder)) continue
      const child = given[key]
      if (!isObject(child) || (property !== undefined && !('value' in property))) continue
      keys.push(key)
      visit(child, property?.value, holder)
      keys.pop()
    }
  }
  function maybeAdd(key: string, holder: Holder): boolean {
    const path = [...keys, key].map(shownKey).join('.')
    const id = `${path} ${key}`
    if (verdicts.get(id) === false) return false
    const candidate = candidates.get(id) ?? { id, path, key, parents: [], holders: [] }
    candidate.parents.push([...keys])
    candidate.holders.push(holder)
    candidates.set(id, candidate)
    return true
  }
  if (isObject(input)) visit(input, output)
  return [...candidates.values()]
}

function* areIgnored(copy: Copy, output: unknown, fields: readonly Candidate[]): Steps<boolean> {
  try {
    const trials = [
      yield replaced(copy, fields, () => invalidValue),
      yield replaced(copy, fields),
      yield replaced(copy, fields, otherValue),
    ]
    if (trials.every((it) => isDeepStrictEqual(it, output))) return true
    const repeated = yield copy()
    return trials.every((it) => matches(it, output, repeated))
  } catch {
    return false
  }
}

/** Compares only the parts in which two runs with the same input agree. A default can be a random id or the current time. */
function matches(trial: unknown, first: unknown, second: unknown): boolean {
  if (isDeepStrictEqual(first, second)) return isDeepStrictEqual(trial, first)
  if (!isObject(trial) || !isObject(first) || !isObject(second)) return typeof trial === typeof first
  return Object.keys({ ...first, ...trial }).every((key) => matches(trial[key], first[key], second[key]))
}

function otherValue(value: unknown): unknown {
  if (typeof value === 'number') return value + 1
  if (typeof value === 'string') return `${value}x`
  return typeof value === 'boolean' ? !value : value
}

/** Without `change`, the fields are removed. */
function replaced(copy: Copy, fields: readonly Candidate[], change?: (value: unknown) => unknown): Fields {
  const root = copy() as Fields
  for (const { parents, key } of fields) {
    for (const keys of parents) {
      const parent = fieldsAt(root, keys)
      if (change === undefined) Reflect.deleteProperty(parent, key)
      else parent[key] = change(parent[key])
    }
  }
  return root
}

function fieldsAt(root: unknown, keys: readonly string[]): Fields {
  return keys.reduce((it, next) => it[next] as Fields, root as Fields)
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}

/** Calls no getter, because that is the application's code. */
function propertyOf(output: unknown, key: string): PropertyDescriptor | undefined {
  if (!isObject(output)) return undefined
  const own = Object.getOwnPropertyDescriptor(output, key)
  if (own !== undefined) return own
  if (types.isMap(output)) return output.has(key) ? { value: output.get(key) } : undefined
  const inherited = Object.getOwnPropertyDescriptor(classPrototypeOf(output) ?? {}, key)
  return inherited === undefined || 'value' in inherited ? undefined : inherited
}

/** Null for a plain object of any realm, and for a collection. */
function classPrototypeOf(value: Fields): object | null {
  const prototype = Reflect.getPrototypeOf(value)
  return prototype === null || Reflect.getPrototypeOf(prototype) === null || Symbol.iterator in value ? null : prototype
}

/** Whether a closure or a private field could hold a part of `given`. A property that `given` also has is taken to come from that field. */
function mayHideData(output: unknown, given: Fields = {}, seen = new Set<unknown>()): boolean {
  if (!isObject(output)) return typeof output === 'function'
  if (seen.has(output) || types.isDate(output)) return false
  if (classPrototypeOf(output) !== null) return true
  seen.add(output)
  return Object.entries(Object.getOwnPropertyDescriptors(output)).some(
    ([key, it]) => !Object.hasOwn(given, key) && (!('value' in it) || mayHideData(it.value, {}, seen)),
  )
}

/** A function, or an instance with only private fields, may hold any part of the input. */
function isOpaque(value: unknown): boolean {
  if (!isObject(value)) return typeof value === 'function'
  return classPrototypeOf(value) !== null && Object.keys(value).length === 0
}
