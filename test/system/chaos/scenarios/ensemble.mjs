// Scenarios for a cluster that uses ZooKeeper: node failures, some of which only a session expiry reveals, and faults of the ensemble
// itself.
import { fault, killMs, once } from './scenario.mjs'

/** The rig's session timeout (2 s) plus 1 s, for failures that only a session expiry reveals. */
const sessionMs = 2000 + 1000
/** The limit for faults that need no controller decision. */
const noFailoverMs = 500
const downMs = 60_000

/** @type {readonly import('./scenario.mjs').Scenario[]} */
const scenarios = [
  {
    name: 'ensemble-kill-leader',
    about: 'with ZooKeeper, the leader of all partitions is killed',
    layout: 'apart',
    steps: once(fault('kill', 'leader'), 2000),
    outageMs: killMs,
  },
  {
    name: 'ensemble-kill-controller',
    about: 'with ZooKeeper, the active controller, which leads no partition, is killed',
    layout: 'apart',
    steps: once(fault('kill', 'controller'), 4000),
    outageMs: killMs,
  },
  {
    name: 'ensemble-kill-both',
    about: 'with ZooKeeper, the node that is both leader and active controller is killed',
    layout: 'together',
    steps: once(fault('kill', 'both'), 4000),
    outageMs: killMs,
  },
  {
    name: 'ensemble-pause-both',
    about: 'with ZooKeeper, the node that is both leader and active controller is paused',
    layout: 'together',
    steps: once(fault('pause', 'both'), 6000),
    outageMs: sessionMs,
  },
  {
    name: 'ensemble-server-leads',
    about: 'the ZooKeeper leader is killed',
    layout: 'apart',
    steps: once(fault('killServers', [], { which: 'leader' }), 4000),
    outageMs: noFailoverMs,
  },
  {
    name: 'ensemble-server-follows',
    about: 'a ZooKeeper follower is killed',
    layout: 'apart',
    steps: once(fault('killServers', [], { which: 'follower' }), 4000),
    outageMs: noFailoverMs,
  },
  {
    name: 'ensemble-server-stands-still',
    about: 'the ZooKeeper leader is paused',
    layout: 'apart',
    steps: once(fault('pauseServers', [], { which: 'leader' }), 6000),
    outageMs: noFailoverMs,
  },
  {
    name: 'ensemble-away-from-both',
    about: 'the node that is both leader and active controller is partitioned from ZooKeeper only',
    layout: 'together',
    steps: once(fault('partitionFromEnsemble', 'both'), 8000),
    outageMs: sessionMs,
  },
  {
    name: 'ensemble-unheard-by-leader',
    about: 'traffic from ZooKeeper to the leader of all partitions is blocked',
    layout: 'apart',
    steps: once(fault('partitionFromEnsemble', 'leader', { way: 'in' }), 8000),
    outageMs: killMs,
  },
  {
    name: 'ensemble-deaf-to-leader',
    about: 'traffic from the leader of all partitions to ZooKeeper is blocked',
    layout: 'apart',
    steps: once(fault('partitionFromEnsemble', 'leader', { way: 'out' }), 8000),
    outageMs: killMs,
  },
  {
    name: 'ensemble-gone',
    about: 'all ZooKeeper servers are down for a minute; existing leaders keep accepting writes',
    layout: 'spread',
    steps: once(fault('killServers', [], { which: 'all' }), downMs),
    outageMs: sessionMs,
  },
]

export const ensemble = scenarios
