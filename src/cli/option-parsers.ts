import { InvalidArgumentError, Option } from 'commander'
import type { Millis } from '../base/units.ts'

export function integerParser(low: number, high: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (text.trim() === '' || !Number.isInteger(value) || value < low || value > high)
      throw new InvalidArgumentError(`Expected an integer from ${low} to ${high}.`)
    return value
  }
}

export const parsePartition = integerParser(0, 2 ** 31 - 1)

/** For a repeatable option whose value is a comma-separated list. */
export function parsePartitions(text: string, before: readonly number[] | undefined): number[] {
  return [...(before ?? []), ...text.split(',').map(parsePartition)]
}

export interface DeclaredTopic {
  readonly name: string
  readonly partitions?: number
}

/** For a repeatable option whose value is `name` or `name:partitions`. */
export function parseDeclaredTopics(text: string, before: readonly DeclaredTopic[] = []): DeclaredTopic[] {
  const [, name, count] = /^([\w.-]+)(?::([1-9]\d{0,8}))?$/.exec(text) ?? []
  if (name === undefined)
    throw new InvalidArgumentError(
      "Expected a name of letters, digits, '.', '_' and '-', and optionally a partition count, as in orders:6.",
    )
  if (before.some((it) => it.name === name)) throw new InvalidArgumentError(`Topic ${name} is declared twice.`)
  return [...before, count === undefined ? { name } : { name, partitions: Number(count) }]
}

/** A repeatable option whose values the command validates. */
export function listOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser((text, before: readonly string[] | undefined) => [...(before ?? []), text])
}

const unitsMs: Readonly<Record<string, Millis>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
/** The limit of timers and of the protocol's timeout fields. */
const durationMsMax = 2 ** 31 - 1

/** A number without a unit is in milliseconds, as in Kafka's tools. */
export function parseDuration(text: string): Millis {
  const [, amount, unit = 'ms'] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)?$/.exec(text) ?? []
  const value = Math.ceil(Number(amount) * (unitsMs[unit] ?? 1))
  if (!(value >= 1 && value <= durationMsMax))
    throw new InvalidArgumentError('Expected a duration from 1ms to 24d, such as 500ms, 30s or 5m.')
  return value
}
