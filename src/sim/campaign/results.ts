import { addCounts, type RunReport } from '../scenario/run-tracker.ts'

/** The totals of a campaign. */
export interface CampaignTotals {
  seeds: number
  simulatedMs: number
  wallMs: number
  events: number
  acknowledged: number
  commits: number
  moves: number
  readonly faults: Map<string, number>
  readonly outcomes: Map<string, number>
  /** The failed seeds, with the rule that each violated. */
  readonly findings: { readonly seed: number; readonly rule: string }[]
}

export function emptyTotals(): CampaignTotals {
  return {
    seeds: 0,
    simulatedMs: 0,
    wallMs: 0,
    events: 0,
    acknowledged: 0,
    commits: 0,
    moves: 0,
    faults: new Map(),
    outcomes: new Map(),
    findings: [],
  }
}

export function addReport(totals: CampaignTotals, report: RunReport): void {
  totals.seeds += 1
  totals.simulatedMs += report.simulatedMs
  totals.events += report.events
  totals.acknowledged += report.acknowledged
  totals.commits += report.commits
  totals.moves += report.moves
  addCounts(totals.faults, report.faults)
  addCounts(totals.outcomes, report.outcomes)
}

export const resultsHeader = `# Cluster simulation results

Each row is one campaign (\`npm run sim -- --kind cluster --minutes N --ledger\`). A finding is a seed that violated a rule. To reproduce
it, run \`npm run sim -- --kind cluster --seed X --explain\` at that commit.

| Date | Commit | Seeds | Simulated hours | Acknowledged records | Faults | Findings |
|---|---|---|---|---|---|---|\n`

/** Formats one row. `first` is the campaign's first seed. */
export function resultsRow(
  totals: CampaignTotals,
  where: { readonly date: string; readonly commit: string; readonly first: number },
): string {
  const last = where.first + totals.seeds + totals.findings.length - 1
  const hours = (totals.simulatedMs / 3_600_000).toFixed(2)
  const faults = [...totals.faults].sort(([a], [b]) => (a < b ? -1 : 1)).map(([kind, count]) => `${kind} ${count}`)
  const findings = totals.findings.map(({ seed, rule }) => `${seed} (${rule})`)
  const cells = [
    where.date,
    where.commit,
    `${where.first} to ${last}`,
    hours,
    totals.acknowledged,
    faults.join(', '),
    findings.join(', ') || 'none',
  ]
  return `| ${cells.join(' | ')} |\n`
}

/** The seed after the highest one in the results file. */
export function nextSeed(results: string): number {
  const ends = [...results.matchAll(/^\|[^|]*\|[^|]*\| \d+ to (\d+) \|/gm)].map((row) => Number(row[1]))
  return Math.max(0, ...ends) + 1
}
