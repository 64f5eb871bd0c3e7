// Crashes and controlled shutdowns.
import { fault, killMs, once, stopMs } from './scenario.mjs'

/** @type {readonly import('./scenario.mjs').Scenario[]} */
export const processes = [
  {
    name: 'kill-leader',
    about: 'the leader of all partitions is killed',
    layout: 'apart',
    steps: once(fault('kill', 'leader'), 2000),
    outageMs: killMs,
  },
  {
    name: 'kill-follower',
    about: 'an in-sync follower, which coordinates the group, is killed',
    layout: 'apart',
    steps: once(fault('kill', 'follower'), 2000),
    outageMs: killMs,
    commitMs: 1500,
  },
  {
    name: 'kill-controller',
    about: 'the active controller, which leads no partition, is killed',
    layout: 'apart',
    steps: once(fault('kill', 'controller'), 2000),
    outageMs: 2000,
  },
  {
    name: 'kill-both',
    about: 'the node that is both leader and active controller is killed',
    layout: 'together',
    steps: once(fault('kill', 'both'), 2000),
    outageMs: 2000,
  },
  {
    name: 'kill-majority',
    about: 'two of three nodes are killed; no write is acknowledged until one returns',
    layout: 'apart',
    steps: once(fault('kill', ['leader', 'controller']), 2000),
    outageMs: 2000 + 5000,
  },
  {
    name: 'kill-all',
    about: 'all nodes are killed at once and restarted',
    layout: 'spread',
    steps: once(fault('kill', 'all'), 500),
    outageMs: 500 + 6000,
  },
  {
    name: 'flap-leader',
    about: 'the leader is killed and restarted three times in a row',
    layout: 'apart',
    steps: once(fault('flap', 'leader'), 0),
    outageMs: 2000,
  },
  {
    name: 'stop-leader',
    about: 'the leader transfers leadership in a controlled shutdown',
    layout: 'apart',
    steps: once(fault('stop', 'leader'), 1000),
    outageMs: stopMs,
    commitMs: 1000,
  },
  {
    name: 'stop-both',
    about: 'the node that is both leader and active controller shuts down cleanly',
    layout: 'together',
    steps: once(fault('stop', 'both'), 1000),
    outageMs: 1000,
    commitMs: 1500,
  },
  {
    name: 'roll',
    about: 'a rolling restart of all nodes',
    layout: 'spread',
    steps: once(fault('roll', 'all'), 0),
    outageMs: 1000,
    commitMs: 2000,
  },
]
