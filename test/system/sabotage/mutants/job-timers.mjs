// Bugs in delayed jobs: the mover, the broker's rules for timer topics, RetryJob, pauses and purges.
const mover = 'broker/timers/mover'

/** One edit, which the simulation of delayed jobs must detect. */
const simulated = (module, find, replace, steps, overrides = {}) => ({
  edits: [{ file: `${module}.ts`, find, replace }],
  detectors: [{ simulation: 'share-delays', seeds: 10, overrides: { steps, nodes: 1, ...overrides } }],
})

/** One edit of mirroring. Its test lets one topic lag. */
const mirrored = (module, find, replace) => ({
  edits: [{ file: `broker/mirroring/${module}.ts`, find, replace }],
  detectors: [{ test: 'broker/cluster-tests/queues/copied-timers.test.ts' }],
})

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const jobTimerMutants = [
  {
    name: 'a move commits without its position',
    history: 'The next mover repeats the moved jobs',
    rule: 'Q-11',
    ...simulated('client/consumer/committer', 'await transactions.sendOffsets(this.deps.member, progress, onRefused)', '', ['moverCrash'], {
      interruptedAt: 'endTxn',
    }),
  },
  {
    name: 'timer records are deleted by their age alone',
    history: 'A month without workers loses the delayed jobs',
    rule: 'Q-11',
    ...simulated('broker/share/unfinished/share-retention', 'Math.min(earlier.offset, expiredBelow)', 'expiredBelow', ['absence']),
  },
  {
    name: 'a mover releases jobs without heartbeats',
    history: 'A mover that its coordinator has replaced keeps releasing jobs',
    rule: 'Q-12',
    edits: [{ file: 'broker/timers/timer-gate.ts', find: 'mono - this.heartbeatAt > heartbeatAgeMsMax', replace: 'false' }],
    detectors: [{ test: 'broker/timers/timer-gate.test.ts' }],
  },
  {
    name: 'a broker releases jobs by its outvoted clock',
    history: 'A coordinator whose clock is ahead starts jobs early',
    rule: 'Q-12',
    edits: [{ file: 'broker/timers/mover-client.ts', find: 'context.clusterClock.earliest()', replace: 'context.ports.clock.wall()' }],
    detectors: [{ test: 'broker/timers/mover-host.test.ts' }],
  },
  {
    name: 'a broker reads the clocks of new brokers only in its next round',
    history: 'After a restart of all brokers, the first one trusts its own clock for a second, and starts jobs early',
    rule: 'Q-12',
    edits: [{ file: 'broker/channels/cluster-clock.ts', find: 'peers?.join() !== this.peers?.join()', replace: '!peers !== !this.peers' }],
    detectors: [{ test: 'broker/channels/cluster-clock.test.ts' }],
  },
  {
    name: 'a leader appends timer records by its outvoted clock',
    history: 'A leader whose clock is behind shortens delays',
    rule: 'Q-12',
    edits: [{ file: 'broker/api/produce/job-rules.ts', find: 'clusterClock.latest()', replace: 'ofTopic.now' }],
    detectors: [{ test: 'broker/timers/mover-host.test.ts' }],
  },
  {
    name: 'a leader validates moves by its outvoted clock',
    history: 'A leader whose clock is two hours behind stops all moves',
    rule: 'Q-13',
    edits: [
      {
        file: 'broker/replicas/produce-rules.ts',
        find: 'timestampAfterMaxMs: Infinity',
        replace: 'timestampAfterMaxMs: rules.timestampAfterMaxMs',
      },
    ],
    detectors: [{ test: 'broker/timers/mover-host.test.ts' }],
  },
  {
    name: 'a leader copies jobs without its lease',
    history: 'Two leaders copy the same job',
    rule: 'Q-11',
    edits: [{ file: 'broker/share/copies/job-copier.ts', find: 'this.deps.hasLease() ?', replace: 'true ?' }],
    detectors: [{ test: 'broker/share/copies/job-copier.test.ts' }],
  },
  {
    name: 'a leader copies jobs before workers can claim them',
    history: 'A running job gets a copy after a failover',
    rule: 'Q-11',
    edits: [{ file: 'broker/share/copies/job-copier.ts', find: '? RECONNECT_MS : 0', replace: '? 0 : 0' }],
    detectors: [{ test: 'broker/share/copies/job-copier.test.ts' }],
  },
  {
    name: 'a move commits to a recreated timer topic',
    history: 'The old position skips the jobs of the new topic',
    rule: 'Q-11',
    edits: [{ file: 'client/consumer/committer.ts', find: '!host.isCurrent(it.topicId)', replace: 'false' }],
    detectors: [{ test: 'broker/timers/mover-host.test.ts' }],
  },
  {
    name: 'the mover stores a due time although the clocks disagree',
    history: 'A job starts early after the clock is corrected',
    rule: 'Q-12',
    edits: [{ file: `${mover}.ts`, find: 'appendedAt === Number(record.timestamp)', replace: 'true' }],
    detectors: [{ test: 'broker/timers/mover-host.test.ts' }],
  },
  {
    name: "a broker's mover joins its group on a mirror or during a restore",
    history: "The group refuses the movers' position, so moved jobs repeat",
    rule: 'Q-11',
    edits: [{ file: 'broker/timers/mover-host.ts', find: ' || !acceptsMoves(image, name)', replace: '' }],
    detectors: [{ test: 'broker/cluster-tests/queues/copied-timers.test.ts' }],
  },
  {
    name: 'the mover skips the last timer partition',
    history: 'Jobs start up to half a second early',
    rule: 'Q-12',
    ...simulated(mover, 'if (dueAt > now)', 'if (dueAt > now + 500)', []),
  },
  {
    name: 'the mover trusts an append time in the future',
    history: "A short step of a broker's clock stops all later delayed jobs",
    rule: 'Q-11',
    ...simulated('broker/timers/timer-gate', '? seenAt : Number(timestamp)', '? Number(timestamp) : Number(timestamp)', ['clockStep']),
  },
  {
    name: "a leader's copy forgets the attempts of earlier copies",
    history: 'A job that always fails on a Java worker never dies',
    rule: 'Q-16',
    ...simulated('broker/share/copies/job-copier', 'usedAttempts: used + deliveryCount', 'usedAttempts: deliveryCount', ['failingJobs']),
  },
  {
    name: 'a leader ignores the pause',
    history: 'Jobs run during the maintenance that the pause should protect',
    rule: 'Q-15',
    ...simulated('broker/share/share-settings', 'isPaused: isPaused(own)', 'isPaused: false', ['pause']),
  },
  {
    name: 'a purge leaves the timer topic',
    history: 'Purged jobs run when they are due',
    rule: 'Q-15',
    ...simulated('admin/queues/purge-queue', 'withoutMovers(client, name, timers, () => purge(timers))', 'purge(null)', ['purge']),
  },
  {
    name: "a mirror copies the movers' position before the moved jobs",
    history: 'A failover loses an old job that has just moved',
    rule: 'J-1',
    ...mirrored('sync/dead-letter-wait', 'offset.topic === timerTopicOf(queue)', 'false'),
  },
  {
    name: 'a mirror deletes timer records before it has the moved jobs',
    history: 'After a failover, the job is in neither topic',
    rule: 'J-2',
    ...mirrored('fetch/queue-deletions', 'followsQueue(image', "!topic.endsWith('.timers') && followsQueue(image"),
  },
  {
    name: 'a mirror counts a moved job whose transaction is open',
    history: "A failover aborts the move, and the movers' position has passed the job",
    rule: 'J-1',
    ...mirrored('sync/queue-ends', 'isDrained ? leader.highWatermark : leader.lastStableOffset', 'leader.highWatermark'),
    detectors: [{ test: 'broker/mirroring/sync/queue-ends.test.ts' }],
  },
  {
    name: 'a mirror keeps waiting for ends that it read before a gap',
    history: 'The gap reaches those ends without the jobs, and the mirror deletes their last copies',
    rule: 'J-2',
    ...mirrored('queues/successor-wait', ' || !isStillValid(before.target, target)', ''),
    detectors: [{ test: 'broker/mirroring/fetch/queue-deletions.test.ts' }],
  },
]
