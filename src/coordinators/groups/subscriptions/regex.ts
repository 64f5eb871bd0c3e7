import { type InvalidRegex, isInvalid, type Regex } from '../../../base/regex.ts'

/** The names that match in full, in input order; none for an invalid regex. Internal topics match too (TopicRegexResolver). */
export function matchingTopics(regex: Regex | InvalidRegex, names: Iterable<string>): string[] {
  if (isInvalid(regex)) return []
  const matching: string[] = []
  for (const name of names) if (regex.matches(name)) matching.push(name)
  return matching
}

/** Kafka's message, for INVALID_REGULAR_EXPRESSION. */
export function invalidRegexMessage({ expression, description }: InvalidRegex): string {
  return `SubscribedTopicRegex \`${expression}\` is not a valid regular expression: ${description}.`
}
