// The rule of the long run: an operation may need 3 % more instructions than in the last release. More needs an entry in accepted-rises.json.
import { readFileSync } from 'node:fs'
import { releases } from '../../test/rig/released.mjs'

/** @typedef {{ operation: string, since: string, ratio: number, reason: string }} AcceptedRise `since` is a release, so an entry expires */

export const lastRelease = Object.keys(releases).at(-1)
const ratioMax = 1.03

/** @returns {AcceptedRise[]} */
const acceptedRises = () => JSON.parse(readFileSync(new URL('accepted-rises.json', import.meta.url), 'utf8'))

/** Null if the ratio to the last release is acceptable. @param {string} operation @param {number} ratio */
export function problemOf(operation, ratio, accepted = acceptedRises()) {
  const applicable = accepted.filter((it) => it.operation === operation && it.since === lastRelease && (it.reason ?? '').trim() !== '')
  if (ratio <= Math.max(ratioMax, ...applicable.map((it) => it.ratio))) return null
  const entry = { operation, since: lastRelease, ratio: Math.ceil(100 * ratio + 1) / 100, reason: '' }
  return (
    `"${operation}" needs ${ratio.toFixed(3)} times the instructions of release ${lastRelease}. Find the cause with ` +
    `node bench/instructions.mjs --only ${operation} --functions 40, or add ${JSON.stringify(entry)} with a reason to ` +
    'bench/instructions/accepted-rises.json.'
  )
}
