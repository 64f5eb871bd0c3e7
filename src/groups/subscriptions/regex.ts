import { RE2JS, RE2JSException, RE2JSSyntaxException } from 're2js'
import { stepsOf } from './regex-steps.ts'

/** A compiled regex that matches in time linear in the length of the name. */
export interface TopicRegex {
  readonly expression: string
  /** Whether the regex matches the whole name, like RE2J's `matches()`. */
  matches(name: string): boolean
}

export interface InvalidRegex {
  /** Kafka's message, for INVALID_REGULAR_EXPRESSION. */
  readonly errorMessage: string
}

/**
 * A regex above these limits, in characters or in steps after expanding repetitions, is rejected as invalid. Kafka has no such limits,
 * because it compiles and matches on a separate thread.
 */
export const regexCharactersMax = 16_384
export const regexStepsMax = 10_000

/** Size of the LRU cache of compiled regexes. A broker's groups rarely use more. */
const cachedMax = 256
const cache = new Map<string, TopicRegex | InvalidRegex>()

/**
 * Compiles a regex in RE2 syntax (https://github.com/google/re2/wiki/Syntax), or returns the error message. Results are cached and shared.
 */
export function compileRegex(expression: string): TopicRegex | InvalidRegex {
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

export function isInvalid(regex: TopicRegex | InvalidRegex): regex is InvalidRegex {
  return 'errorMessage' in regex
}

/** The names that match in full, in input order; none for an invalid regex. Internal topics match too (TopicRegexResolver). */
export function matchingTopics(regex: TopicRegex | InvalidRegex, names: Iterable<string>): string[] {
  if (isInvalid(regex)) return []
  const matching: string[] = []
  for (const name of names) if (regex.matches(name)) matching.push(name)
  return matching
}

function compile(expression: string): TopicRegex | InvalidRegex {
  if (stepsOf(expression) > regexStepsMax) return invalid(expression, `more than ${regexStepsMax} steps`)
  try {
    const compiled = RE2JS.compile(expression)
    return { expression, matches: (name) => compiled.testExact(name) }
  } catch (error) {
    if (error instanceof RE2JSException) return invalid(expression, descriptionOf(error))
    throw error
  }
}

function invalid(expression: string, description: string): InvalidRegex {
  return { errorMessage: `SubscribedTopicRegex \`${expression}\` is not a valid regular expression: ${description}.` }
}

function descriptionOf(error: RE2JSException): string {
  return error instanceof RE2JSSyntaxException ? error.getDescription() : error.message
}
