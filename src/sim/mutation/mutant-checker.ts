// Decides whether the tests kill a mutant. A false kill hides an untested rule, so a mutant counts as killed only if tests fail with it and
// pass without it, both times on freshly loaded modules. No limit depends on elapsed time, so a busy machine does not change a verdict.
import type { Baseline, Failure, TestProcess, TestRun } from './test-process.ts'

/** An `uncovered` mutant is a survivor whose code no test runs. */
export type Verdict = 'killed' | 'survived' | 'uncovered'

// A run that exceeds both the floor and this multiple of the baseline counts as an endless loop.
const hitsFloor = 1_000_000
const hitsFactor = 100
const cpuMsFloor = 5_000
const cpuFactor = 10

export class MutantChecker {
  private readonly testProcess: TestProcess
  private readonly baseline: Baseline
  private readonly killsByTest = new Map<number, number>()

  constructor(testProcess: TestProcess, baseline: Baseline) {
    this.testProcess = testProcess
    this.baseline = baseline
  }

  /** @throws Error if the tests also fail without the mutant */
  async check(mutantId: string): Promise<Verdict> {
    const run = this.plan(mutantId)
    if (run === null) return 'uncovered'
    const result = await this.testProcess.run(run)
    if (result.outcome === 'passed') {
      // Warm modules can return a cached result without running the mutated code.
      return result.hits > 0 ? 'survived' : this.checkInNewProcess(run)
    }
    if (!(await this.isCausedByMutant(run, result))) return this.checkInNewProcess(run)
    for (const test of result.tests) this.killsByTest.set(test, (this.killsByTest.get(test) ?? 0) + 1)
    return 'killed'
  }

  /** Null if neither a test nor the loading of the modules runs the mutant's code. */
  private plan(mutantId: string): TestRun | null {
    const hitsAtLoad = this.baseline.hitsAtLoad[mutantId] ?? 0
    const runsAtLoad = hitsAtLoad > 0
    // Any test can read a value that was computed at load.
    const tests = this.baseline.tests
      .map(({ cpuMs, hits }, index) => ({ index, cpuMs, hits: hits[mutantId] ?? 0, kills: this.killsByTest.get(index) ?? 0 }))
      .filter((test) => runsAtLoad || test.hits > 0)
    if (tests.length === 0) return null
    const hits = tests.reduce((sum, test) => sum + test.hits, hitsAtLoad)
    const cpuMs = tests.reduce((sum, test) => sum + test.cpuMs, 0)
    // A quick test that has killed other mutants is the cheapest way to a failure.
    const ordered = tests.toSorted((a, b) => a.cpuMs / (a.kills + 1) - b.cpuMs / (b.kills + 1))
    return {
      mutantId,
      tests: ordered.map((test) => test.index),
      modules: runsAtLoad ? 'fresh' : 'warm',
      hitsMax: Math.max(hitsFloor, hitsFactor * hits),
      cpuMsMax: Math.max(cpuMsFloor, cpuFactor * cpuMs),
    }
  }

  /** Fresh modules rule out state that an earlier mutant left in a module. The run without the mutant rules out state in the process. */
  private async isCausedByMutant(run: TestRun, failure: Failure): Promise<boolean> {
    const repeat: TestRun = { ...run, tests: failure.tests, modules: 'fresh' }
    const mutated = await this.testProcess.run(repeat)
    if (mutated.outcome === 'passed') return false
    const unmutated = await this.testProcess.run({ ...repeat, mutantId: null })
    return unmutated.outcome === 'passed'
  }

  private async checkInNewProcess(run: TestRun): Promise<Verdict> {
    this.testProcess.stop()
    const mutated = await this.testProcess.run({ ...run, modules: 'fresh' })
    if (mutated.outcome === 'passed') return 'survived'
    this.testProcess.stop()
    const unmutated = await this.testProcess.run({ ...run, modules: 'fresh', mutantId: null })
    if (unmutated.outcome === 'passed') return 'killed'
    throw new Error(`The tests must pass in any order and selection, but they failed without a mutant. ${unmutated.reason}`)
  }
}
