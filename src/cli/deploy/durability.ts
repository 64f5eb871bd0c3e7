// The choice of `deploy init --durability`. The chart's `durability` has the same choices.
import { longMax } from '../../config/config-key.ts'
import { FLUSH_INTERVAL } from '../../config/durability-choice.ts'
import { usageProblem } from '../../node/exit-codes.ts'

export const durabilities = ['fsync', 'replication'] as const
export type Durability = (typeof durabilities)[number]

/** Kafka's default, with which no write waits for an fsync. */
export const replicationInterval = String(longMax)

/** The settings to add to those of `--set`, which must not contradict the choice. @throws StartProblem */
export function durabilitySettings(choice: Durability | undefined, given: Readonly<Record<string, string>>): Record<string, string> {
  if (choice === undefined) return {}
  const value = given[FLUSH_INTERVAL] ?? (choice === 'fsync' ? '1' : replicationInterval)
  if ((choice === 'fsync') !== (Number(value) === 1))
    throw usageProblem(`--set ${FLUSH_INTERVAL}=${value} contradicts --durability ${choice}. Remove one of them.`)
  return { [FLUSH_INTERVAL]: value }
}

/** The lines with which `deploy init` states the risk of settings that turn the fsyncs off. */
export function durabilityNotice(settings: Readonly<Record<string, string>>): readonly string[] {
  if (Number(settings[FLUSH_INTERVAL] ?? 1) === 1) return []
  return [
    'Durability: replication. A power loss on several hosts at once can lose acknowledged records.',
    `To prevent that, add --unset ${FLUSH_INTERVAL} to "odradek deploy".`,
    '',
  ]
}
