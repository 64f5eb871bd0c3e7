// The implementation of `npm run chaos`. A cluster is reused for many rounds, and is replaced if it does not recover.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { root } from '../../rig/peers.mjs'
import { quantile } from './outage.mjs'
import { seededRandom } from './proxy.mjs'
import { missingPrerequisite, Round, startTestbed, testbedKind } from './round.mjs'
import { randomFaults, faultMixNames } from './scenarios/random-faults.mjs'
import { scenarios } from './scenarios.mjs'
import { missingForStock, stockNames } from './stock-verifier.mjs'

/** @typedef {import('./stock-verifier.mjs').StockName} StockName */

const roundsPerTestbed = 40

const options = /** @type {const} */ ({
  scenarios: { type: 'string' },
  rounds: { type: 'string', default: '1' },
  hours: { type: 'string' },
  weather: { type: 'string' },
  minutes: { type: 'string', default: '10' },
  seed: { type: 'string' },
  patience: { type: 'string', default: '1' },
  json: { type: 'string' },
  keep: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  witness: { type: 'string', default: '' },
  network: { type: 'string', default: 'proxies' },
})

const print = (/** @type {string} */ text) => process.stdout.write(`${text}\n`)

/** @param {string | undefined} names comma-separated name prefixes @returns {import('./scenarios/scenario.mjs').Scenario[]} */
export function selectScenarios(names) {
  if (names === undefined) return [...scenarios]
  const prefixes = names.split(',').filter((it) => it !== '')
  const exact = (/** @type {string} */ prefix) => scenarios.filter(({ name }) => name === prefix)
  const found = prefixes.flatMap((prefix) =>
    exact(prefix).length > 0 ? exact(prefix) : scenarios.filter(({ name }) => name.startsWith(prefix)),
  )
  return [...new Set(found)]
}

/** Runs rounds, each on the kind of cluster that its scenario needs. */
export class Campaign {
  /** @param {{ seed: number, network?: import('./round.mjs').NetworkKind, patience?: number, dataDir?: string, keepAlways?: boolean, stock?: readonly StockName[] }} options */
  constructor({ seed, network = 'proxies', patience = 1, dataDir = join(root, '.build', 'chaos'), keepAlways = false, stock = [] }) {
    this.seed = seed
    this.network = network
    this.patience = patience
    this.dataDir = dataDir
    this.keepAlways = keepAlways
    this.number = 0
    /** @type {import('./round.mjs').Outcome[]} */
    this.outcomes = []
    /** @type {import('./round.mjs').StartedTestbed | undefined} */
    this.testbed = undefined
    this.testbedRounds = 0
    this.stock = stock
  }

  /** @param {import('./scenarios/scenario.mjs').Scenario} scenario @returns {Promise<import('./round.mjs').Outcome>} */
  async round(scenario) {
    this.number += 1
    const seed = this.seed + this.number
    const dataDir = join(this.dataDir, `${this.seed}-${this.number}-${scenario.name}`)
    const outcome = await this.attempt(scenario, seed, dataDir).catch((error) => failed(scenario, seed, error))
    if (outcome.dataDir === undefined && !this.keepAlways) rmSync(dataDir, { recursive: true, force: true })
    if (outcome.isBroken) await this.end()
    this.outcomes.push(outcome)
    return outcome
  }

  /** @param {import('./scenarios/scenario.mjs').Scenario} scenario @param {number} seed @param {string} dataDir */
  async attempt(scenario, seed, dataDir) {
    const testbed = await this.testbedFor(scenario, seed)
    const { number, patience, keepAlways, stock } = this
    return new Round(testbed, scenario, { seed, number, dataDir, patience, keepAlways, stock }).run()
  }

  /** @param {import('./scenarios/scenario.mjs').Scenario} scenario @param {number} seed */
  async testbedFor(scenario, seed) {
    const kind = testbedKind(scenario, this.network)
    if (this.testbed !== undefined && (this.testbed.kind !== kind || this.testbedRounds >= roundsPerTestbed)) await this.end()
    this.testbedRounds = this.testbed === undefined ? 1 : this.testbedRounds + 1
    this.testbed ??= await startTestbed(kind, seed)
    return this.testbed
  }

  async end() {
    const { testbed } = this
    this.testbed = undefined
    await testbed?.stop()
  }
}

/**
 * The outcome of a round that was aborted by an error.
 * @param {import('./scenarios/scenario.mjs').Scenario} scenario
 * @param {number} seed
 * @param {unknown} error
 * @returns {import('./round.mjs').Outcome}
 */
function failed({ name }, seed, error) {
  const findings = [`the round was aborted: ${error instanceof Error ? error.message : String(error)}`]
  const none = { outageMs: NaN, commitMs: NaN, served: 0, windows: 0, elections: 0, quorumElections: 0, recoverMs: NaN, writes: 0 }
  return { ...none, scenario: name, seed, stockMs: {}, load: NaN, findings, excess: [], dataDir: undefined, isBroken: true }
}

/** @param {import('./round.mjs').Outcome} outcome */
export function formatOutcome({
  scenario,
  outageMs,
  commitMs,
  served,
  windows,
  elections,
  quorumElections,
  recoverMs,
  writes,
  stockMs,
  load,
  findings,
  excess,
  dataDir,
}) {
  const state = findings.length > 0 ? 'WRONG' : excess.length > 0 ? 'LATE ' : 'ok   '
  const stock = Object.entries(stockMs)
    .map(([name, ms]) => `  ${name} ${ms.toFixed(0)} ms`)
    .join('')
  const share = ((100 * served) / Math.max(1, windows)).toFixed(1)
  const figures = `${outageMs.toFixed(0).padStart(6)} ms  commits ${commitMs.toFixed(0).padStart(6)} ms  ${share.padStart(5)} % of windows  elections ${elections}+${quorumElections}  recovered in ${(recoverMs / 1000).toFixed(1)} s  ${writes} writes${stock}  load ${load.toFixed(1)}`
  const why = [...findings, ...excess].map((it) => `\n        ${it}`).join('')
  return `${state} ${scenario.padEnd(30)} ${figures}${why}${why === '' || dataDir === undefined ? '' : `\n        event log: ${join(dataDir, 'story.txt')}`}`
}

/** @param {readonly import('./round.mjs').Outcome[]} outcomes */
export function table(outcomes) {
  const names = [...new Set(outcomes.map(({ scenario }) => scenario))]
  const ms = (/** @type {number} */ value) => value.toFixed(0).padStart(7)
  const head = `${'scenario'.padEnd(30)} rounds  outage p50     p99     max  commits p50     max  recovery p50     max  windows %  wrong  late`
  const rows = names.map((name) => {
    const rounds = outcomes.filter(({ scenario }) => scenario === name)
    const outages = rounds.map(({ outageMs }) => outageMs)
    const commits = rounds.map(({ commitMs }) => commitMs)
    const recoveries = rounds.map(({ recoverMs }) => recoverMs)
    const share =
      (100 * rounds.reduce((sum, { served }) => sum + served, 0)) /
      Math.max(
        1,
        rounds.reduce((sum, { windows }) => sum + windows, 0),
      )
    const count = (/** @type {(it: import('./round.mjs').Outcome) => boolean} */ of) => String(rounds.filter(of).length)
    return `${name.padEnd(30)} ${String(rounds.length).padStart(6)}    ${ms(quantile(outages, 0.5))} ${ms(quantile(outages, 0.99))} ${ms(Math.max(...outages))}      ${ms(quantile(commits, 0.5))} ${ms(Math.max(...commits))}       ${ms(quantile(recoveries, 0.5))} ${ms(Math.max(...recoveries))}  ${share.toFixed(2).padStart(9)}  ${count(({ findings }) => findings.length > 0).padStart(5)} ${count(({ excess }) => excess.length > 0).padStart(5)}`
  })
  return [head, ...rows].join('\n')
}

/**
 * Yields the scenarios to run: in order, or at random until the time is up.
 * @param {import('./scenarios/scenario.mjs').Scenario[]} list
 * @param {{ rounds: number, hours: number | undefined, random: () => number }} how
 */
function* plan(list, { rounds, hours, random }) {
  if (hours === undefined) {
    for (const scenario of list) for (let round = 0; round < rounds; round += 1) yield scenario
    return
  }
  const end = performance.now() + hours * 3_600_000
  while (performance.now() < end) {
    const one = list[Math.floor(random() * list.length)]
    if (one !== undefined) yield one
  }
}

/** @param {readonly string[]} args @returns {Promise<number>} the exit status */
export async function campaign(args) {
  const values = optionsOf(options, args)
  const seed = values.seed === undefined ? Math.floor(Math.random() * 1_000_000) * 1000 : Number(values.seed)
  const random = seededRandom(seed)
  const list = selectScenarios(values.scenarios)
  const { network } = values
  if (network !== 'proxies' && network !== 'kernel') {
    process.stderr.write('--network must be proxies or kernel\n')
    return 64
  }
  const stock = stockNames.filter((name) => values.witness.split(',').includes(name))
  if (values.witness !== '' && stock.length < values.witness.split(',').length) {
    process.stderr.write(`--witness must be a comma-separated list of ${stockNames.join(', ')}\n`)
    return 64
  }
  const missingForVerifiers = missingForStock(stock)
  if (missingForVerifiers !== undefined) {
    process.stderr.write(`--witness ${values.witness} ${missingForVerifiers}\n`)
    return 69
  }
  const missing = (/** @type {import('./scenarios/scenario.mjs').Scenario} */ it) => missingPrerequisite(it, network)
  if (values.list) {
    for (const it of list) print(`${it.name.padEnd(30)} ${it.about}${missing(it) === undefined ? '' : `   [${missing(it)}]`}`)
    return 0
  }
  if (values.weather !== undefined && !faultMixNames.includes(values.weather)) {
    process.stderr.write(`--weather must be one of ${faultMixNames.join(', ')}\n`)
    return 64
  }
  if (list.length === 0) {
    process.stderr.write(`no scenario matches; list the scenarios with npm run chaos -- --list\n`)
    return 64
  }
  const skipped = values.weather === undefined ? list.filter((it) => missing(it) !== undefined) : []
  for (const it of skipped) print(`skip ${it.name}: ${missing(it)}`)
  const rest = list.filter((it) => !skipped.includes(it))
  const randomScenarios =
    values.weather === undefined ? [] : [randomFaults(/** @type {any} */ (values.weather), { minutes: Number(values.minutes), random })]
  const hours = values.hours === undefined ? undefined : Number(values.hours)
  const steps = randomScenarios.length > 0 ? randomScenarios : plan(rest, { rounds: Number(values.rounds), hours, random })
  print(`seed ${seed}`)
  const it = new Campaign({ seed, network, patience: Number(values.patience), keepAlways: values.keep, stock })
  const begin = performance.now()
  try {
    for (const scenario of steps)
      print(`${((performance.now() - begin) / 60_000).toFixed(1).padStart(6)} min  ${formatOutcome(await it.round(scenario))}`)
  } finally {
    await it.end()
    print(`\n${table(it.outcomes)}\n\n${it.outcomes.length} rounds in ${((performance.now() - begin) / 1000).toFixed(0)} s, seed ${seed}`)
    if (values.json !== undefined) writeFileSync(values.json, JSON.stringify({ seed, outcomes: it.outcomes }, null, 1))
  }
  return it.outcomes.some(({ findings }) => findings.length > 0) ? 1 : it.outcomes.some(({ excess }) => excess.length > 0) ? 2 : 0
}
