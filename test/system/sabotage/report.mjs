// Formats .build/sabotage/report.md: each mutant and the detector that killed it.

const head = `# Mutation testing

Each mutant builds one bug into a copy of the product: a known bug of a similar system, or a violation of an invariant. The results show
which bugs the simulations can detect. Mutants are edits applied at bundling time (\`test/system/sabotage\`) and are not part of the package.
\`npm run sabotage\` writes this report.

- *Killed by*: the simulation and the first violated rule. A kill counts only if the unmodified product passes the same seed.
- *Seeds*: the seeds tried across all detectors, and the limit. *s*: wall time on one core.
- *test*: no simulation detects the mutant, but a test file fails.
- *directed*: the mutant fixes some options, or the whole fault plan, to expose the bug.\n`

const cell = (text) => text.replaceAll('|', '\\|').replaceAll('\n', ' ')
const budgetOf = ({ detectors }) => detectors.reduce((sum, { seeds = 0 }) => sum + seeds, 0)

function rowOf(mutant, { found, wallMs }) {
  const detector = mutant.detectors.find(
    ({ simulation, overrides }) => simulation === found.simulation && isSame(overrides, found.overrides),
  )
  const directed = Object.keys(detector?.overrides ?? {}).length === 0 ? '' : ', directed'
  const by = `${found.simulation}${directed}: ${found.rule}`
  const seeds = found.tried === 0 ? 'test' : `${found.tried} of ${budgetOf(mutant)}`
  return `| ${cell(mutant.name)} | ${cell(mutant.history)} | ${cell(by)} | ${seeds} | ${(wallMs / 1000).toFixed(1)} |\n`
}

function isSame(one, other) {
  return JSON.stringify(one ?? {}) === JSON.stringify(other ?? {})
}

function survivorTable(mutants, results) {
  if (mutants.length === 0) return 'All mutants were killed.\n'
  const rows = mutants.map((mutant) => {
    const { outcome, why } = results.get(mutant.name)
    return `| ${cell(mutant.name)} | ${cell(mutant.history)} | ${outcome}: ${cell(why)} | ${budgetOf(mutant)} |\n`
  })
  return `| mutant | origin | outcome | seeds |\n|---|---|---|---|\n${rows.join('')}`
}

/** @returns the report, with the survivors first */
export function formatReport(mutants, results) {
  const isKilled = ({ name }) => results.get(name).outcome === 'killed'
  const survivors = mutants.filter((mutant) => !isKilled(mutant))
  const sections = [...new Set(mutants.map(({ subject }) => subject))].map((subject) => {
    const rows = mutants
      .filter((mutant) => mutant.subject === subject && isKilled(mutant))
      .map((mutant) => rowOf(mutant, results.get(mutant.name)))
    return `\n## ${subject}\n\n| mutant | origin | killed by | seeds | s |\n|---|---|---|--:|--:|\n${rows.join('')}`
  })
  const count = `\n${mutants.length - survivors.length} of ${mutants.length} mutants were killed.\n\n`
  return `${head}${count}## Not killed\n\n${survivorTable(survivors, results)}${sections.join('')}`
}
