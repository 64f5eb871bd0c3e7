// Options, order and figures of the benchmarks in which several libraries take turns.
import { optionsOf } from '../scripts/lib/options.mjs'
import { median } from './results.mjs'

/** Parses the command line. An option whose default is a number must be a positive integer. @param {Record<string, string | number>} defaults */
export function comparisonOptions(defaults) {
  const entries = Object.entries(defaults)
  const values = optionsOf(Object.fromEntries(entries.map(([name, it]) => [name, { type: 'string', default: String(it) }])))
  for (const [name] of entries.filter(([, it]) => typeof it === 'number')) {
    if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} must be a positive integer`)
    values[name] = Number(values[name])
  }
  return values
}

/** Rotates the order in each round, so that no library always follows the same one. */
export function inTurn(libraries, round) {
  const first = round % libraries.length
  return [...libraries.slice(first), ...libraries.slice(0, first)]
}

export const rounded = (value, digits = 3) => Number(value.toPrecision(digits)).toLocaleString('en-US')

export const medianAndRange = (values) => `${rounded(median(values))} (${rounded(Math.min(...values))}–${rounded(Math.max(...values))})`
