// The interface of the process that runs the tests of one instrumented file. scripts/lib/mutation/ implements it.

/** By mutant id: how often the code that the mutant replaces was run. */
export type Hits = Readonly<Record<string, number>>

export interface BaselineTest {
  readonly cpuMs: number
  readonly hits: Hits
}

/** The result of running all tests without a mutant. Tests are identified by their index in `tests`. */
export interface Baseline {
  readonly hitsAtLoad: Hits
  readonly tests: readonly BaselineTest[]
}

export interface TestRun {
  /** Null runs the unmutated code. */
  readonly mutantId: string | null
  /** They run in this order, until one fails. */
  readonly tests: readonly number[]
  /** `warm` modules are optimized, but keep the state that earlier runs left in them. `fresh` ones are loaded for this run. */
  readonly modules: 'warm' | 'fresh'
  /** The run fails if the mutated code runs more often. */
  readonly hitsMax: number
  /** The run fails if it takes more CPU time. */
  readonly cpuMsMax: number
}

export interface Failure {
  readonly outcome: 'failed'
  /** The failed test. Empty if the modules did not load, and all tests of the run if the process ended. */
  readonly tests: readonly number[]
  readonly reason: string
}

export type RunResult = { readonly outcome: 'passed'; readonly hits: number } | Failure

export interface TestProcess {
  run(run: TestRun): Promise<RunResult>
  /** Ends the process. The next run starts a new one. */
  stop(): void
}
