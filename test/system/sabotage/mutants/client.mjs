// Bugs in `odradek/client`.
const detectors = [{ simulation: 'cluster', seeds: 20, overrides: { workload: 'client' } }]
const edit = (file, find, replace) => ({ edits: [{ file, find, replace }], detectors })
const conditions = [{ simulation: 'client conditions', seeds: 110 }]

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const clientMutants = [
  {
    name: 'the client commits the offset of a running handler',
    history: 'As with automatic commits and asynchronous handlers: a crash loses the records in progress',
    rule: 'CL-6',
    ...edit(
      'client/consumer/partition-runner.ts',
      'if (isPromise(returned)) await returned',
      'if (call.stage === null) this.advance(first.offset + 1, noOutputs)\nif (isPromise(returned)) await returned',
    ),
  },
  {
    name: 'the client drops the sends of an aborted transaction',
    history: 'The next transaction commits past the aborted input',
    rule: 'CL-7',
    ...edit('client/consumer/committer.ts', 'const isInDoubt =', 'this.staged.onCommitted(calls)\nconst isInDoubt ='),
  },
  {
    name: 'the client sends a batch in doubt with a new epoch',
    history: 'The broker cannot recognize the retry, and stores the records twice',
    rule: 'CL-1',
    ...edit(
      'client/records/partition-queue.ts',
      'const isObsolete = first.isInDoubt',
      'const isObsolete = !this.settings.isTransactional && first.isInDoubt ? (this.clearDoubt(), true) : first.isInDoubt',
    ),
  },
  {
    name: 'the client reports a cancelled record in flight as not stored',
    history: 'An application that sends it again creates a duplicate',
    rule: 'CL-2',
    ...edit('client/records/producer.ts', 'batch.isWritten = true', 'batch.isWritten = false'),
  },
  {
    name: 'the client does not know that a batch is in flight',
    history: 'After a failure, a command could not say which records it has written',
    rule: 'CL-2',
    ...edit('client/records/partition-queue.ts', 'batch.isInFlight = true', ''),
    detectors: [{ test: 'broker/cluster-tests/clients/producer-over-time.test.ts' }],
  },
  {
    name: 'the client starts handlers after their time slice has ended',
    history: 'Handlers that computed blocked heartbeats and commits, so a backlog became permanent',
    rule: 'CL-9',
    ...edit('client/handler-budget.ts', 'now >= (this.sliceEndsAt ??= this.openSlice(now))', 'false'),
    detectors: conditions,
  },
  {
    name: 'the client accepts the metadata of any cluster',
    history: 'After an address was reused, acknowledged records were stored in another cluster',
    rule: 'CL-11',
    edits: [{ file: 'network/client/cluster-view.ts', find: '(clusterId ?? ownId) === ownId', replace: 'true' }],
    detectors: [{ test: 'broker/cluster-tests/clients/admin-routing.test.ts' }],
  },
  {
    name: 'a read closes a connection that carries a change',
    history: 'Behind a load balancer, the retry executes a slow change a second time, on another broker',
    rule: 'CL-15',
    edits: [{ file: 'network/client/router.ts', find: ' && this.changesInFlight === 0', replace: '' }],
    detectors: [{ test: 'network/client/router.test.ts' }],
  },
  {
    name: 'the client does not verify the cluster of a new connection',
    history: 'Requests for a known broker reach the new owner of its address',
    rule: 'CL-11',
    ...edit('network/client/client-connection.ts', 'response?.clusterId === expected', 'true'),
    detectors: conditions,
  },
  {
    name: 'the consumer option onAssign loses to the committed offset',
    history: 'After a crash, the records between the offset in the database and the committed one are skipped',
    rule: 'CL-13',
    ...edit('client/consumer/ownership-callbacks.ts', 'const isUsual =', 'const isUsual = usual.isCommitted === true ||'),
  },
  {
    name: 'the consumer option concurrency admits one more handler',
    history: 'The handlers exhaust a connection pool of that size',
    rule: 'CL-14',
    ...edit('client/consumer/call-limit.ts', 'this.running.size >= this.concurrency', 'this.running.size > this.concurrency'),
  },
  {
    name: 'the consumer option onRevoke is not awaited before a classic join',
    history: 'The next owner starts before the last offsets are saved, and repeats records',
    rule: 'CL-13',
    ...edit('client/consumer/classic/classic-protocol.ts', "state.type === 'revoking' && this.deps.isHolding()", 'false'),
    detectors: [{ test: 'sim/client/simulation.test.ts' }],
  },
]
