// All scenarios, in the order in which they are listed and run.
import { badLinks } from './scenarios/bad-links.mjs'
import { ensemble } from './scenarios/ensemble.mjs'
import { hosts } from './scenarios/hosts.mjs'
import { machines } from './scenarios/machines.mjs'
import { partitions } from './scenarios/partitions.mjs'
import { pauses } from './scenarios/pauses.mjs'
import { processes } from './scenarios/processes.mjs'
import { combined } from './scenarios/combined.mjs'

/** @type {readonly import('./scenarios/scenario.mjs').Scenario[]} */
export const scenarios = [...processes, ...pauses, ...partitions, ...badLinks, ...machines, ...combined, ...ensemble, ...hosts]
