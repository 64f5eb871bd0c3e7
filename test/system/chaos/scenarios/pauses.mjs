// Paused processes.
import { fault, once, silentFailureMs } from './scenario.mjs'

/** @type {readonly import('./scenario.mjs').Scenario[]} */
export const pauses = [
  {
    name: 'pause-leader',
    about: 'the leader is paused, then resumes with stale state',
    layout: 'apart',
    steps: once(fault('pause', 'leader'), 4000),
    outageMs: silentFailureMs,
  },
  {
    name: 'pause-follower',
    about: 'an in-sync follower, which coordinates the group, is paused',
    layout: 'apart',
    steps: once(fault('pause', 'follower'), 4000),
    outageMs: silentFailureMs,
  },
  {
    name: 'pause-controller',
    about: 'the active controller is paused',
    layout: 'apart',
    steps: once(fault('pause', 'controller'), 4000),
    outageMs: silentFailureMs,
  },
  {
    name: 'pause-both',
    about: 'the node that is both leader and active controller is paused',
    layout: 'together',
    steps: once(fault('pause', 'both'), 5000),
    outageMs: silentFailureMs + 1000,
  },
  {
    name: 'pause-all',
    about: 'all nodes are paused for longer than the session timeout',
    layout: 'spread',
    steps: once(fault('pause', 'all'), 3000),
    outageMs: 3000 + 4000,
  },
  {
    name: 'freeze-leader',
    about: 'the leader is paused by the cgroup freezer',
    layout: 'apart',
    steps: once(fault('freeze', 'leader'), 4000),
    outageMs: silentFailureMs,
  },
  {
    name: 'stutter-leader',
    about: 'the leader is paused for 0.5 s every 3 s; no election may happen',
    layout: 'apart',
    steps: once(fault('stutter', 'leader', { pauseMs: 500, everyMs: 3000 }), 7000),
    outageMs: 900,
    elections: 0,
  },
  {
    name: 'stutter-controller',
    about: 'the active controller is paused for 0.5 s every 3 s',
    layout: 'apart',
    steps: once(fault('stutter', 'controller', { pauseMs: 500, everyMs: 3000 }), 7000),
    outageMs: 900,
    elections: 0,
  },
]
