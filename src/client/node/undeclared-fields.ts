// Finds the fields of a JSON value that a Standard Schema removes. Such a schema cannot be inspected, only run.
//
// A field that the output lacks is only a candidate, because a transform may have renamed it. It is undeclared if the output stays the same
// both without the field and with an invalid value in it. Fields are removed from the input: the output may not be a valid input.
import { isDeepStrictEqual, types } from 'node:util'
import { shownKey } from '../../schemas/json/field-paths.ts'
import { isPromise, type MaybePromise } from '../values.ts'

/** Bounds the runs of the schema, and the size of `Verdicts`. */
const pathsMax = 200
/** A deeper value is refused, before it overflows the stack. */
const depthMax = 500
const invalidValue = Symbol('undeclared field')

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
  readonly holders: Holder[]
}

export interface UndeclaredFields {
  readonly paths: readonly string[]
  /** False if the value has more candidates than can be checked. */
  readonly isComplete: boolean
  /** Null if the output may hold one of the fields where no comparison sees it. */
  readonly valueWithout: () => object | null
}

/** `output` is the schema's output for the value. `validate` throws or rejects for an invalid value. */
export function findUndeclared(copy: Copy, output: unknown, validate: (value: unknown) => unknown): MaybePromise<UndeclaredFields> {
  const steps = search(copy, output)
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

function* search(copy: Copy, output: unknown): Steps<UndeclaredFields> {
  const verdicts: Verdicts = new Map()
  // The schema may have changed the copy that it got.
  const input = copy()
  const resultOf = (found: Candidate[], isComplete: boolean): UndeclaredFields => ({
    paths: [...new Set(found.map((it) => it.path))],
    isComplete,
    valueWithout: () =>
      [...new Set(found.flatMap((it) => it.holders))].some((it) => mayHideData(it.kept, it.given)) ? null : replaced(copy, found),
  })
  for (;;) {
    const all = candidatesOf(input, output, verdicts)
    const found = all.filter((it) => verdicts.has(it.id))
    const open = all.filter((it) => !verdicts.has(it.id))
    if (open.length === 0 || verdicts.size >= pathsMax) return resultOf(found, open.length === 0)
    const areAllIgnored = yield* areIgnored(copy, output, all)
    if (!areAllIgnored && verdicts.size + open.length > pathsMax) return resultOf(found, false)
    for (const candidate of open.slice(0, Math.max(0, pathsMax - verdicts.size))) {
      const isIgnored = areAllIgnored || (open.length > 1 && (yield* areIgnored(copy, output, [...found, candidate])))
      verdicts.set(candidate.id, isIgnored)
      if (isIgnored) found.push(candidate)
    }
    if (areAllIgnored) return resultOf(all, true)
  }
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
    const trials = [yield replaced(copy, fields, invalidValue), yield replaced(copy, fields)]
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

/** Without `value`, the fields are removed. */
function replaced(copy: Copy, fields: readonly Candidate[], value?: symbol): Fields {
  const root = copy() as Fields
  for (const { parents, key } of fields) {
    for (const keys of parents) {
      const parent = keys.reduce((it, next) => it[next] as Fields, root)
      if (value === undefined) Reflect.deleteProperty(parent, key)
      else parent[key] = value
    }
  }
  return root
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
