// Describes what the long runs have covered for a commit, what is missing, and the open failures.
import type { Millis } from '../../base/units.ts'
import { type CheckCoverage, type Kind, sameCodeFraction, sumOfMs } from './coverage.ts'
import type { Result } from './results.ts'
import { expectedMs } from './schedule.ts'

const titles: Readonly<Record<Kind, string>> = { seeds: 'Workloads', mutant: 'Mutants', file: 'Test files' }
const kinds: readonly Kind[] = ['seeds', 'mutant', 'file']
/** A list of missing mutants or files ends here, apart from those that need the reader's attention. */
const namesListedMax = 10
/** A shorter run may never reach a check of this duration. */
const longCheckMs: Millis = 10 * 60_000

const minutesOf = (ms: Millis): string => (ms / 60_000).toFixed(1)
const seedsOf = (results: readonly Result[]): number => results.reduce((sum, it) => sum + (it.seeds?.count ?? 0), 0)

function describeSeeds({ check, passes, carriedPasses }: CheckCoverage, minimumMs: Millis): string {
  const total = `${check.name}: ${seedsOf(passes)} seeds, ${minutesOf(sumOfMs(passes))} of ${minutesOf(minimumMs)} CPU minutes`
  if (carriedPasses.length === 0) return total
  const sameCodeMs = sumOfMs(passes) - sumOfMs(carriedPasses)
  return `${total}, ${minutesOf(sameCodeMs)} of ${minutesOf(minimumMs * sameCodeFraction)} on this code`
}

/** The reason why more time alone may not cover a mutant or file. */
function obstacleOf(coverage: CheckCoverage): string | null {
  const last = coverage.results.at(-1)
  if (coverage.openFailures.length > 0) return 'failed'
  if (last?.outcome === 'skipped') return `skipped: ${last.reason ?? ''}`
  return expectedMs(coverage) >= longCheckMs ? `needs more than ${Math.floor(expectedMs(coverage) / 60_000)} minutes` : null
}

function describeCheck(coverage: CheckCoverage): string {
  const { check } = coverage
  if (check.kind === 'seeds') return describeSeeds(coverage, check.minimumMs)
  const obstacle = obstacleOf(coverage)
  return obstacle === null ? check.name : `${check.name} (${obstacle})`
}

/** One line for each check below its minimum. Long lists are shortened. */
export function describeMissing(coverage: readonly CheckCoverage[]): string[] {
  return kinds.flatMap((kind) => {
    const missing = coverage.filter((it) => it.check.kind === kind && it.share < 1)
    const listed = missing.filter((it, index) => kind === 'seeds' || index < namesListedMax || obstacleOf(it) !== null)
    const rest = missing.length > listed.length ? [`… and ${missing.length - listed.length} more ${titles[kind].toLowerCase()}`] : []
    return [...listed.map(describeCheck), ...rest]
  })
}

function describeTotal(kind: Kind, members: readonly CheckCoverage[]): string {
  const covered = members.filter((it) => it.share >= 1)
  const total = `${titles[kind]}: ${covered.length} of ${members.length} covered`
  if (kind !== 'seeds') {
    const carried = covered.filter((it) => it.carriedPasses.length === it.passes.length)
    return carried.length === 0 ? total : `${total}, ${carried.length} of them on earlier code`
  }
  const passes = members.flatMap((it) => it.passes)
  const carriedSeeds = seedsOf(members.flatMap((it) => it.carriedPasses))
  const seeds = `${total}; ${seedsOf(passes)} seeds in ${minutesOf(sumOfMs(passes))} CPU minutes`
  return carriedSeeds === 0 ? seeds : `${seeds}, ${carriedSeeds} of them on earlier code`
}

export function describeFailure({ id, check, commit, reason = '', command = '' }: Result): string[] {
  return [
    `Failure ${id} in ${check}: ${reason}`,
    `  To repeat it on commit ${commit.slice(0, 8)}: ${command}`,
    `  To close it, add this line to the commit message of its fix: Fixes: long-run failure ${id}`,
  ]
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', `${title}:`, ...lines.map((line) => `  ${line}`)]
}

export function describeCoverage(coverage: readonly CheckCoverage[], openFailures: readonly Result[]): string[] {
  const totals = kinds.flatMap((kind) => {
    const members = coverage.filter((it) => it.check.kind === kind)
    return members.length === 0 ? [] : [describeTotal(kind, members)]
  })
  const coveredWorkloads = coverage.filter((it) => it.check.kind === 'seeds' && it.share >= 1)
  return [
    ...section('Covered workloads', coveredWorkloads.map(describeCheck)),
    ...section('Missing', describeMissing(coverage)),
    ...section('Open failures', openFailures.flatMap(describeFailure)),
    ...section('Totals', [...totals, `Open failures: ${openFailures.length}`]),
  ]
}
