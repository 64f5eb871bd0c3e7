// The command line of scripts/test.mjs.
import { parseArgs } from 'node:util'
import { tiers } from './test-tiers.mjs'

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }]
const options = {
  tier: text,
  name: text,
  shard: text,
  cores: text,
  list: flag,
  changed: flag,
  base: text,
  minutes: text,
  commit: text,
  background: flag,
}

/** Each way to run tests, with its name in messages and the options that it takes. */
const modes = {
  selection: { title: 'A run without --minutes', takes: ['words', 'tier', 'name', 'shard', 'cores', 'list'] },
  change: { title: 'npm run test:changed', takes: ['changed', 'base', 'minutes', 'cores', 'list'] },
  budget: { title: 'npm run test:integration -- --minutes', takes: ['tier', 'minutes', 'cores', 'list'] },
  longRun: { title: 'npm run test:full -- --minutes', takes: ['words', 'tier', 'minutes', 'cores', 'commit', 'background'] },
}

/** Leaves room below ten minutes for the build, and for errors of the estimate. */
const defaultChangeMinutes = 8
const minutesMax = 7 * 24 * 60

/** @returns {keyof typeof modes} */
function modeOf({ changed, minutes, tier }) {
  if (changed) return 'change'
  if (minutes === undefined) return 'selection'
  if (tier === 'integration') return 'budget'
  if (tier === 'full') return 'longRun'
  throw new Error('--minutes belongs to npm run test:changed, test:integration and test:full.')
}

function parseMinutes(mode, value) {
  if (mode === 'selection') return undefined
  const minutes = value?.trim() === '' ? NaN : Number(value ?? defaultChangeMinutes)
  if (mode === 'change' && !(minutes > 0)) throw new Error('--minutes takes a positive number, or Infinity.')
  if (mode !== 'change' && !(minutes >= 0 && minutes <= minutesMax)) throw new Error(`--minutes takes a number from 0 to ${minutesMax}.`)
  return minutes
}

function parseShard(value = '1/1') {
  const [, index, count] = (/^(\d+)\/(\d{1,3})$/.exec(value) ?? []).map(Number)
  if (!(index >= 1 && index <= count)) throw new Error('--shard takes I/N with 1 ≤ I ≤ N < 1000, such as 2/4.')
  return { index, count }
}

/** Throws for a wrong option or combination. @param {string[]} args */
export function parseTestOptions(args) {
  const { values, positionals: words } = parseArgs({ args, options, allowPositionals: true })
  if (!Object.hasOwn(tiers, values.tier ?? 'quick'))
    throw new Error(`Unknown tier ${String(values.tier)}. The tiers are ${Object.keys(tiers).join(', ')}.`)
  const mode = modeOf(values)
  const { title, takes } = modes[mode]
  if (words.length > 0 && !takes.includes('words')) throw new Error(`${title} selects the files itself. Use npm test for words.`)
  const misplaced = Object.keys(values).find((name) => !takes.includes(name))
  if (misplaced !== undefined) throw new Error(`${title} does not take --${misplaced}. See the first lines of scripts/test.mjs.`)
  const coresMax = Number(values.cores ?? Infinity)
  if (!(coresMax >= 1)) throw new Error('--cores takes a number of at least 1.')
  return {
    mode,
    words,
    namedTier: values.tier,
    namePattern: values.name === undefined ? undefined : new RegExp(values.name, 'i'),
    shard: parseShard(values.shard),
    coresMax,
    listsOnly: values.list,
    base: values.base,
    minutes: parseMinutes(mode, values.minutes),
    revision: values.commit,
    isBackground: values.background ?? false,
  }
}
