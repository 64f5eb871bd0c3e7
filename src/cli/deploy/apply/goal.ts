// The intended state of one run: the cluster directory with the flags applied, and the files of its release. It writes nothing.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ownSupport } from '../../../admin/release-support.ts'
import { FLUSH_INTERVAL } from '../../../config/durability-choice.ts'
import { usageProblem } from '../../../node/exit-codes.ts'
import { pathExists } from '../../../node/system/files.ts'
import { readUserFile } from '../../../node/user-files.ts'
import { CommandError } from '../../cluster/context.ts'
import { readFolderConfig } from '../cluster-directory.ts'
import { adminFolderName, type ClusterDescription } from '../description.ts'
import { type Baseline, undone, undoOf } from '../history.ts'
import { configName } from '../host-folder.ts'
import { archiveName } from '../install-script.ts'
import { appliedName } from '../installed-settings.ts'
import {
  configOf,
  type Intent,
  lacksFolders,
  readIntent,
  requestedValues,
  settingProblems,
  type StoredIntent,
  withFlags,
} from '../intent.ts'
import { metricsLoginWarnings } from '../metrics-login.ts'
import { diffSettings } from '../merge-settings.ts'
import { ownArchive } from '../program-files.ts'
import { durabilityChoiceText, mayHaveChosenReplication, versionOf, withReplication } from '../release-defaults.ts'
import type { ApplyFlags } from './flags.ts'
import { type Archive, HostError, type Release, type Session } from '../hosts/host.ts'
import type { Journal, JournalState } from './journal.ts'
import { archiveOf, checkTarget, supportOf } from '../hosts/packed-release.ts'
import { holds, isNewer } from './plan.ts'
import { checkTargetDefaults, versionFor } from './release-change.ts'

export interface Goal {
  readonly stored: StoredIntent
  /** The directory lacks the settings file of a host's folder. It may have keys from "tls renew". */
  readonly isCheckout: boolean
  readonly storedArchive: Archive | null
  /** The directory before and after the flags. */
  readonly before: Intent
  readonly after: Intent
  /** For the hosts. It differs from `after` only in a rollback, which ignores the directory's other differences. */
  readonly intent: Intent
  /** Null if no reached host needs it. */
  readonly archive: Archive | null
  readonly warnings: readonly string[]
}

/**
 * Refuses the mistakes that the flags and the directory show without a host. A misspelled name counts only if the flags change it, because
 * the hosts may already have one that the directory has.
 * @throws StartProblem
 */
export async function checkInput(flags: ApplyFlags, description: ClusterDescription): Promise<void> {
  // These two work from the hosts' journal, also if the directory has an invalid setting.
  if (flags.rollback === true || flags.history === true) return
  const unknownNames = [...requestedValues(flags).keys()].filter((it) => !ownSupport.keys.includes(it))
  const given = flags.archive === undefined ? null : await readTarget(flags.archive)
  if (lacksFolders(flags.cluster, description)) return
  const stored = readIntent(flags.cluster, null, flags)
  const { intent } = withFlags(description, stored.intent, flags)
  // An edit on a host can replace an invalid value, or add a required one.
  if (flags.keepEdits === true) return
  // A newer release can have a key that this program takes for a typing mistake.
  const archive = unknownNames.length === 0 ? null : (given ?? (await readStoredArchive(flags)))
  const releaseKeys = archive === null ? [] : (await supportOf(archive)).keys
  const before = new Map(description.nodes.map((it) => [it.host, configOf(stored.description, stored.intent, it)]))
  const changedOn = (host: string, config: string): string[] =>
    diffSettings(before.get(host) ?? '', config)
      .map((it) => it.name)
      .filter((it) => !releaseKeys.includes(it))
  // The hosts keep the folders' edits for a checkout, and those can have a required setting.
  checkSettings(flags, { stored, intent }, changedOn, { isPartial: isCheckoutOf(flags, description) })
}

/** `journal` is null for a command that contacts no host. */
export async function readGoal(flags: ApplyFlags, journal: Journal | null, sessions: readonly Session[]): Promise<Goal> {
  const stored = readIntent(flags.cluster, journal?.state.local ?? null, flags)
  const { description } = stored
  const path = storedArchivePath(flags)
  const storedArchive = await readStoredArchive(flags)
  const given = flags.archive === undefined ? null : await readTarget(flags.archive)
  if (given === null && flags.rollback !== true)
    checkReleaseName(stored.intent.release, [storedArchive, journal?.state.intent?.release, ...sessions.map((it) => it.state.release)])
  const before = withRelease(stored.intent, stored.intent.release ?? storedArchive)
  const changed = withChanges(flags, description, before, given, sessions)
  const loginWarnings = metricsLoginWarnings(description, changed.intent, versionFor(before, sessions), versionOf(given))
  const warnings = [...stored.warnings, ...changed.warnings, ...loginWarnings]
  checkTargetDefaults(flags, description, changed.intent, earlierIntents(before, journal), sessions)
  if (given === null && storedArchive !== null && before.release !== null && isNewer(storedArchive, before.release))
    warnings.push(`${path} is ${storedArchive.name}, but cluster.json names ${before.release.name}. To switch, pass it with --archive.`)
  let [after, intent] = [changed.intent, changed.intent]
  if (flags.rollback === true && journal !== null) {
    const undo = journal.state.changes.at(-1)?.undo
    if (!journal.hasMajority) throw new CommandError('Too few hosts respond to know the last change. Use --archive, --set or --unset.')
    if (undo === undefined) throw new CommandError('The hosts record no change to roll back. Use --archive, --set or --unset.')
    if (undo.release === null) throw new CommandError('npm installed the previous release. Pass an archive of that release with --archive.')
    const baseline = baselineOf(description, journal.state, sessions, appliedName)
    if (baseline.intent !== null && undoOf(description, baseline.intent, baseline) !== null)
      warnings.push('The hosts have a later change that the history lacks. This undoes the last recorded one.')
    const unapplied = undoOf(description, before, baseline)
    after = undone(description, before, undo)
    intent = undone(description, undone(description, before, unapplied), undo)
  }
  const { release } = intent
  const isNeeded = sessions.some(({ host, state }) => {
    const node = description.nodes.find((it) => it.host === host.name)
    return node !== undefined && (state.release?.digest !== release?.digest || !holds(state, node) || !state.hasUnit)
  })
  const archive =
    [given, storedArchive].find((it) => it?.digest === release?.digest) ??
    (release !== null && (isNeeded || release.digest !== before.release?.digest) ? await findArchive(flags, release, sessions) : null)
  if (after.release?.digest === archive?.digest) after = withRelease(after, archive)
  const isCheckout = isCheckoutOf(flags, description)
  return { stored, isCheckout, storedArchive, before, after, intent: withRelease(intent, archive), archive, warnings }
}

function earlierIntents(before: Intent, journal: Journal | null): Intent[] {
  return [before, journal?.state.intent ?? before]
}

/** The flags apply last, so they can end the choice of `replication` that an upgrade keeps. */
function withChanges(
  flags: ApplyFlags,
  description: ClusterDescription,
  before: Intent,
  release: Release | null,
  sessions: readonly Session[],
): ReturnType<typeof withFlags> {
  const upgraded = withRelease(before, release)
  if (!mayHaveChosenReplication(before, versionFor(before, sessions), versionOf(release))) return withFlags(description, upgraded, flags)
  if (!requestedValues(flags).has(FLUSH_INTERVAL)) throw usageProblem(durabilityChoiceText)
  return withFlags(description, withReplication(upgraded), flags)
}

/** `file` decides whether the edits that were made on the hosts count. */
export function baselineOf(
  { nodes }: ClusterDescription,
  { intent, isUnfinished }: JournalState,
  sessions: readonly Session[],
  file: string,
): Baseline {
  const hosts = sessions
    .filter(({ state }) => nodes.some((it) => holds(state, it)))
    .map(({ host, state: { files, release } }) => [host.name, { config: files[file] ?? files[configName] ?? '', release }] as const)
  return { intent, isUnfinished, hosts: new Map(hosts) }
}

/** Returns the warnings about the settings that `changedOn` names. @throws StartProblem */
export function checkSettings(
  flags: ApplyFlags,
  { stored, intent }: Pick<Goal, 'stored' | 'intent'>,
  changedOn: (host: string, config: string) => string[],
  { isPartial = false } = {},
): string[] {
  const given = requestedValues(flags)
  const results = stored.description.nodes.map((node) => {
    const config = configOf(stored.description, intent, node)
    const placeOf = (name: string): string | null => (given.has(name) ? '--set' : stored.placeOf(node.host, name))
    return settingProblems(config, changedOn(node.host, config), placeOf, { isPartial })
  })
  const refusals = new Set(results.flatMap((it) => it.refusals))
  if (refusals.size > 0) throw usageProblem(['Invalid configuration:', ...[...refusals].map((it) => `  ${it}`), 'Nothing was changed.'])
  return [...new Set(results.flatMap((it) => it.warnings))]
}

/** Only the digest selects a release, so a commit that edits the name alone would pass for an upgrade. */
function checkReleaseName(pinned: Release | null, known: readonly (Release | null | undefined)[]): void {
  if (pinned === null) return
  const names = known.flatMap((it) => (it?.digest === pinned.digest ? it.name : []))
  if (names.length > 0 && !names.includes(pinned.name) && /\d\.\d/.test(pinned.name))
    throw usageProblem(
      `cluster.json names ${pinned.name}, but has the digest of ${names[0]}. Set both with "odradek deploy --save --archive FILE".`,
    )
}

function withRelease(intent: Intent, release: Release | null): Intent {
  return release === null ? intent : { ...intent, release: { name: release.name, digest: release.digest } }
}

function readArchive(path: string): Promise<Archive> {
  return archiveOf(readUserFile(path, 'the release archive'), path)
}

async function readTarget(path: string): Promise<Archive> {
  const archive = await readArchive(path)
  await checkTarget(archive)
  return archive
}

function isCheckoutOf({ cluster }: ApplyFlags, { nodes }: ClusterDescription): boolean {
  return nodes.some((it) => readFolderConfig(cluster, it) === null)
}

function storedArchivePath({ cluster }: ApplyFlags): string {
  return join(cluster, adminFolderName, archiveName)
}

async function readStoredArchive(flags: ApplyFlags): Promise<Archive | null> {
  const path = storedArchivePath(flags)
  return pathExists(path) ? await readArchive(path) : null
}

async function findArchive({ cluster }: ApplyFlags, release: Release, sessions: readonly Session[]): Promise<Archive> {
  const admin = join(cluster, adminFolderName)
  const sources = [
    ...readdirSync(admin).flatMap((it) => (it.endsWith('.tar.gz') && it !== archiveName ? () => readArchive(join(admin, it)) : [])),
    ...sessions.map((it) => async () => archiveOf((await it.host.fetchRelease(release)).bytes, `the release of ${it.host.name}`)),
    async () => {
      const bytes = ownArchive(fileURLToPath(import.meta.url))
      return bytes && (await archiveOf(bytes, 'this program'))
    },
  ]
  for (const read of sources) {
    try {
      const archive = await read()
      if (archive?.digest === release.digest) return archive
    } catch (error) {
      if (!(error instanceof HostError)) throw error
    }
  }
  throw new CommandError(
    `No host has ${release.name} with the digest ${release.digest}. Put its archive into ${admin}. Nothing was changed.`,
  )
}
