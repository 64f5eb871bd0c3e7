// Overlapping and consecutive faults.
import { fault } from './scenario.mjs'

/** @type {readonly import('./scenario.mjs').Scenario[]} */
export const combined = [
  {
    name: 'kill-follower-isolate-leader',
    about: 'a follower is killed, then the leader is partitioned from the remaining node, which leaves no majority',
    layout: 'apart',
    steps: [
      { forMs: 5000, fault: fault('kill', 'follower') },
      { atMs: 1500, forMs: 3000, fault: fault('isolate', 'leader', { clients: true }) },
    ],
    outageMs: 8000,
  },
  {
    name: 'pause-leader-kill-controller',
    about: 'the controller is killed while the leader is paused',
    layout: 'apart',
    steps: [
      { forMs: 3000, fault: fault('pause', 'leader') },
      { atMs: 500, forMs: 1000, fault: fault('kill', 'controller') },
    ],
    outageMs: 8000,
  },
  {
    name: 'kill-leader-while-slow',
    about: 'the leader is killed while every link is delayed',
    layout: 'apart',
    steps: [
      { forMs: 5000, fault: fault('delay', 'all', { delayMs: 40, jitterMs: 20 }) },
      { atMs: 1000, forMs: 2000, fault: fault('kill', 'leader') },
    ],
    outageMs: 2500,
  },
  {
    name: 'kill-in-turn',
    about: 'nodes are killed one after another, each soon after the previous one has restarted',
    layout: 'spread',
    steps: [
      { atMs: 0, forMs: 1500, fault: fault('kill', 'leader') },
      { atMs: 3500, forMs: 1500, fault: fault('kill', 'follower') },
      { atMs: 7000, forMs: 1500, fault: fault('kill', 'controller') },
    ],
    outageMs: 3000,
  },
]
