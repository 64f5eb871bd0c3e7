import { fault } from './scenario.mjs'

/** @typedef {import('../faults.mjs').Fault} Fault */
/** @typedef {import('./scenario.mjs').Scenario} Scenario */

/** The fault mixes of `--weather`, which generates a long scenario with one fault on a random node every `everyMs`. */
const faultMixes = {
  kills: () => ['kill'],
  stops: () => ['stop'],
  mixed: () => ['kill', 'kill', 'pause', 'isolate'],
}
export const faultMixNames = Object.keys(faultMixes)

/** @param {keyof typeof faultMixes} kind @param {{ minutes: number, seed: number, random: () => number, everyMs?: number, forMs?: number }} options @returns {Scenario} */
export function randomFaults(kind, { minutes, random, everyMs = 30_000, forMs = 8000 }) {
  const kinds = faultMixes[kind]()
  const steps = Array.from({ length: Math.max(1, Math.floor((minutes * 60_000) / everyMs)) }, (_, at) => {
    const name = /** @type {Fault['name']} */ (kinds[Math.floor(random() * kinds.length)])
    return {
      atMs: at * everyMs + Math.floor(random() * (everyMs - forMs - 12_000)),
      forMs,
      fault: fault(name, `node ${1 + Math.floor(random() * 3)}`),
    }
  })
  return {
    name: `weather-${kind}`,
    about: `one random fault (${[...new Set(kinds)].join(', ')}) every ${everyMs / 1000} s`,
    layout: 'spread',
    steps,
    outageMs: 5000,
    commitMs: 6000,
  }
}
