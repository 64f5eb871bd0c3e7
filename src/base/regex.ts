import type * as Re2js from 're2js'
import { lazyPackage } from './lazy-package.ts'
import { stepsOf } from './regex-steps.ts'

const re2js = lazyPackage<typeof Re2js>('re2js')

/** A compiled regex that matches in time linear in the length of the name. */
export interface Regex {
  readonly expression: string
  /** Whether the regex matches the whole name, like RE2J's `matches()`. */
  matches(name: string): boolean
}

export interface InvalidRegex {
  /** Truncated if it is too long. */
  readonly expression: string
  readonly description: string
}

/**
 * A regex above these limits, in characters or in steps after expanding repetitions, is rejected as invalid. Kafka has no such limits,
 * because it compiles and matches on a separate thread.
 */
export const regexCharactersMax = 16_384
export const regexStepsMax = 10_000

/** Size of the LRU cache of compiled regexes. A broker's clients rarely use more. */
const cachedMax = 256
const cache = new Map<string, Regex | InvalidRegex>()

/**
 * Compiles a regex in RE2 syntax (https://github.com/google/re2/wiki/Syntax), or returns the reason why it is invalid. Results are cached and shared.
 */
export function compileRegex(expression: string): Regex | InvalidRegex {
  if (expression.length > regexCharactersMax) return invalid(`${expression.slice(0, 64)}…`, `longer than ${regexCharactersMax} characters`)
  const found = cache.get(expression) ?? compile(expression)
  cache.delete(expression)
  cache.set(expression, found)
  if (cache.size > cachedMax) {
    for (const eldest of cache.keys()) {
      cache.delete(eldest)
      break
    }
  }
  return found
}

export interface Replacement extends Regex {
  /** Replaces every match, like Java's `String.replaceAll`. */
  replaceAll(text: string): string
}

/** `template` refers to groups as `$1` or `${name}`, and escapes with a backslash. A reference to a missing group is literal text. */
export function compileReplacement(expression: string, template: string): Replacement | InvalidRegex {
  const regex = compileRegex(expression)
  if (isInvalid(regex)) return regex
  const compiled = re2js().RE2JS.compile(expression)
  const replaceAll = (text: string): string => {
    const matcher = compiled.matcher(text)
    const expand = (whole: string, escaped?: string, digits?: string, name?: string): string => {
      if (name !== undefined) return Object.hasOwn(compiled.namedGroups(), name) ? (matcher.group(name) ?? '') : whole
      if (digits === undefined) return escaped ?? whole
      let length = digits.length
      while (length > 0 && Number(digits.slice(0, length)) > compiled.groupCount()) length -= 1
      return length === 0 ? whole : (matcher.group(Number(digits.slice(0, length))) ?? '') + digits.slice(length)
    }
    let out = ''
    let end = 0
    while (matcher.find()) {
      out += text.slice(end, matcher.start()) + template.replace(/\\(.)|\$(\d+)|\$\{(\w+)\}/g, expand)
      end = matcher.end()
    }
    return out + text.slice(end)
  }
  return { ...regex, replaceAll }
}

export function isInvalid(regex: Regex | InvalidRegex): regex is InvalidRegex {
  return 'description' in regex
}

function compile(expression: string): Regex | InvalidRegex {
  if (stepsOf(expression) > regexStepsMax) return invalid(expression, `more than ${regexStepsMax} steps`)
  const { RE2JS, RE2JSException } = re2js()
  try {
    const compiled = RE2JS.compile(expression)
    return { expression, matches: (name) => compiled.testExact(name) }
  } catch (error) {
    if (error instanceof RE2JSException) return invalid(expression, descriptionOf(error))
    throw error
  }
}

function invalid(expression: string, description: string): InvalidRegex {
  return { expression, description }
}

function descriptionOf(error: Re2js.RE2JSException): string {
  return error instanceof re2js().RE2JSSyntaxException ? error.getDescription() : error.message
}
