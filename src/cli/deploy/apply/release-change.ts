// Gathers the facts of a run for `release-defaults.ts`.
import { FLUSH_INTERVAL } from '../../../config/durability-choice.ts'
import { hasKafkaDefaults } from '../../../admin/kafka-defaults.ts'
import { usageProblem } from '../../../node/exit-codes.ts'
import type { ClusterDescription } from '../description.ts'
import type { HostSettings, WrittenValues } from '../dynamic-settings.ts'
import type { Session } from '../hosts/host.ts'
import { type Intent, requestedValues } from '../intent.ts'
import { missingSettings, versionOf, withFlushDefault } from '../release-defaults.ts'
import type { ApplyFlags } from './flags.ts'

/** The version of an intent's release. A directory pins none if npm has installed the hosts. */
export function versionFor({ release }: Pick<Intent, 'release'>, sessions: readonly Session[]): string | null {
  const installed = sessions.flatMap((it) => it.state.installedVersion ?? [])
  return versionOf(release) ?? installed.find(hasKafkaDefaults) ?? installed[0] ?? null
}

/** `earlier` are the directory before the flags, and the last run. @throws StartProblem */
export function checkTargetDefaults(
  flags: ApplyFlags,
  { nodes }: ClusterDescription,
  target: Intent,
  earlier: readonly Intent[],
  sessions: readonly Session[],
): void {
  const version = versionFor(target, sessions)
  // A rollback restores the settings with which that release ran.
  if (flags.rollback === true || !hasKafkaDefaults(version)) return
  const replaced = earlier.filter((it) => !hasKafkaDefaults(versionFor(it, sessions)))
  const unset = [...requestedValues(flags)].flatMap(([name, value]) => (value === null ? name : []))
  const missing = missingSettings({ nodes, target, replaced, unset })
  if (missing.length === 0) return
  throw usageProblem([
    `Odradek ${version} has Kafka's defaults, which can lose acknowledged records. Set these values, or others of your choice:`,
    `  ${missing.map((it) => `--set ${it}`).join(' ')}`,
    'Nothing was changed.',
  ])
}

/**
 * Without this, a file of 0.8.0 that lacks the flush interval would seem durable, and a cluster-wide 1 would seem to come from that file.
 * If no file and no run has named the setting, it belongs to the operator alone, and must stay unnamed.
 */
export function withReleaseDefaults(
  hosts: readonly (HostSettings & { readonly session: Session | undefined })[],
  { release }: Intent,
  written: WrittenValues,
): readonly HostSettings[] {
  const isInFile = hosts.some((it) => it.intended.has(FLUSH_INTERVAL) || it.installed?.applied.has(FLUSH_INTERVAL) === true)
  if (!isInFile && written[FLUSH_INTERVAL] === undefined) return hosts
  const sessions = hosts.flatMap((it) => it.session ?? [])
  const target = versionFor({ release }, sessions)
  return hosts.map(({ session, intended, installed, ...host }) => ({
    ...host,
    intended: withFlushDefault(intended, target),
    installed: installed && {
      applied: withFlushDefault(installed.applied, session?.state.installedVersion ?? null),
      running: withFlushDefault(installed.running, session?.state.runningVersion ?? session?.state.installedVersion ?? null),
    },
  }))
}
