// Bugs in the recovery of transactions after `__transaction_state` has lost records.
const unit = { test: 'coordinators/transactions/recovery.test.ts' }
const scripted = { test: 'broker/cluster-tests/coordinators/transaction-recovery.test.ts' }
const simulated = { simulation: 'transaction-loss', seeds: 10, overrides: { brokers: 1, steps: ['lostState'] } }
const simulatedMarkers = { simulation: 'transaction-loss', seeds: 10, overrides: { brokers: 1, steps: ['lostMarkers'] } }
const simulatedKills = { simulation: 'transaction-loss', seeds: 10, overrides: { brokers: 1, steps: ['killOne'] } }

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const transactionRecoveryMutants = [
  {
    name: 'a coordinator trusts its log after an unclean election',
    history: 'Odradek 0.7.0: after a power loss, an application was fenced once for each lost transaction',
    rule: 'T-11',
    edits: [{ file: 'coordinators/transactions/transaction-state-machine.ts', find: 'batch.leaderEpoch < lossyEpoch', replace: 'false' }],
    detectors: [simulated, unit],
  },
  {
    name: 'every failover counts as a loss',
    history: 'Hypothetical: the recovery is tied to a new coordinator, not to evidence',
    rule: 'T-12',
    edits: [{ file: 'coordinators/transactions/transaction-state-machine.ts', find: 'batch.leaderEpoch < lossyEpoch', replace: 'true' }],
    detectors: [simulatedKills, unit],
  },
  {
    name: 'a marker that is refused for its epoch is given up',
    history: 'Odradek 0.7.0 and Kafka: the id stayed in PrepareCommit for ever',
    rule: 'T-11',
    edits: [
      {
        file: 'broker/coordinators/marker-sender.ts',
        find: 'return this.onOutdated(marker)',
        replace: 'return this.onFenced(marker, errorName(result))',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'a refused marker completes the transaction without a fence',
    history: 'Hypothetical: the refusal is the only evidence of a loss, and is ignored',
    rule: 'T-11',
    edits: [
      {
        file: 'coordinators/transactions/transaction-state-machine.ts',
        find: 'const mustFence = wasRefused || this.isInDoubt(transactionalId)',
        replace: 'const mustFence = this.isInDoubt(transactionalId)',
      },
    ],
    detectors: [unit],
  },
  {
    name: 'a zombie of a forgotten id gets a new producer id',
    history: 'Odradek 0.7.0 and Kafka: an unknown id is taken for an expired one (KIP-360)',
    rule: 'T-11',
    edits: [
      {
        file: 'coordinators/transactions/recovery.ts',
        find: 'if (current === undefined) return !loss.hasExpired',
        replace: 'if (current === undefined) return false',
      },
    ],
    detectors: [unit],
  },
  {
    name: 'the fence keeps the last producer epoch',
    history: "Hypothetical: a zombie's InitProducerId is taken for a retry",
    rule: 'T-11',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: '    lastProducerEpoch: NO_PRODUCER_EPOCH,\n', replace: '' }],
    detectors: [unit],
  },
  {
    name: 'a retried abort returns the reserved epoch',
    history: 'Hypothetical: a zombie in the last epoch gets past its fence',
    rule: 'T-11',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: "current.state === 'CompleteAbort' && ", replace: 'false && ' }],
    detectors: [unit],
  },
  {
    name: 'a request is decided before its id is fenced',
    history: 'Hypothetical: its record hides the doubt from the next coordinator',
    rule: 'T-11',
    edits: [
      {
        file: 'coordinators/transactions/transaction-state-machine.ts',
        find: 'if (this.isInDoubt(transactionalId)) return respond(',
        replace: 'if (false) return respond(',
      },
    ],
    detectors: [unit],
  },
  {
    name: 'a surviving PrepareCommit commits a later transaction',
    history: 'Odradek 0.7.0 and Kafka: under protocol 1, a repeated marker ends whatever is open',
    rule: 'T-2',
    edits: [{ file: 'log/producers/producer-state.ts', find: 'return ahead < transactionNumberModulus / 2', replace: 'return false' }],
    detectors: [scripted],
  },
  {
    name: 'a surviving PrepareCommit is aborted',
    history: 'Hypothetical: the recovery splits a transaction whose decision it has',
    rule: 'T-1',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: "return 'committing'", replace: "return 'uncommitted'" }],
    detectors: [scripted],
  },
  {
    name: 'forgotten transactions stay open',
    history: 'Odradek 0.7.0 and Kafka: they held the last stable offset until an operator aborted them',
    rule: 'T-11',
    edits: [
      { file: 'broker/transactions/forgotten-transactions.ts', find: 'if (open.length > 0) await this.abortUnowned(open)', replace: '' },
    ],
    detectors: [scripted],
  },
  {
    name: 'the abort fences a producer id that is in use',
    history: 'Hypothetical: a healthy producer can no longer write to that partition',
    rule: 'T-12',
    edits: [
      { file: 'broker/transactions/forgotten-transactions.ts', find: 'owners.some((it) => mayUse(it, producerId))', replace: 'false' },
    ],
    detectors: [scripted],
  },
  {
    name: 'a transaction whose marker only its partition has lost stays open',
    history: 'Odradek 0.7.0 and Kafka: it held the last stable offset until an operator aborted it',
    rule: 'T-11',
    edits: [
      {
        file: 'broker/transactions/forgotten-transactions.ts',
        find: ' || isLossy(image.partition(it.topicId, it.partition))',
        replace: '',
      },
    ],
    detectors: [simulatedMarkers, scripted],
  },
  {
    name: 'a transaction that its coordinator has open is aborted',
    history: 'Hypothetical: every long transaction is split after a loss',
    rule: 'T-1',
    edits: [{ file: 'broker/transactions/forgotten-transactions.ts', find: '!isOwned(it)', replace: 'true' }],
    detectors: [simulatedMarkers, scripted],
  },
  {
    name: 'a transaction in another partition hides a lost marker',
    history: 'Hypothetical: a busy producer keeps the old transaction open',
    rule: 'T-11',
    edits: [
      {
        file: 'broker/transactions/forgotten-transactions.ts',
        find: 'mayEnd(it, partition)',
        replace: 'it.topics.includes(partition.topic)',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'a listing without partitions counts as having none',
    history: 'Hypothetical: the transactions of an older coordinator are aborted',
    rule: 'T-1',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: '?? owner.topics.includes(topic)', replace: '?? false' }],
    detectors: [unit],
  },
  {
    name: 'the abort ends a transaction that began during the check',
    history: 'Hypothetical: its commit then lacks that partition',
    rule: 'T-1',
    edits: [{ file: 'log/producers/producer-state.ts', find: 'origin.expectedEntry !== before', replace: 'false' }],
    detectors: [scripted],
  },
  {
    name: 'a silent coordinator counts as having no transactions',
    history: 'Hypothetical: an outage after an old loss aborts live transactions',
    rule: 'T-12',
    edits: [
      {
        file: 'broker/coordinators/transaction-coordinator.ts',
        find: '      if (!(error instanceof PeerError)) throw error\n      return null',
        replace: '      if (!(error instanceof PeerError)) throw error\n      return []',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'a sole replica stays RECOVERING',
    history: 'Found by the simulation: after one loss, each restart of a single node fenced all producers',
    rule: 'T-12',
    edits: [
      {
        file: 'broker/transactions/recovery-reporter.ts',
        find: 'if (replica !== undefined) this.hosted.maybeReportRecovered(replica)',
        replace: '',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'a loss after a gap in the epochs is taken for a recovery of the metadata',
    history: 'Found by a review: a zombie was accepted when a loss took every record since such a recovery',
    rule: 'T-11',
    edits: [
      {
        file: 'coordinators/transactions/transaction-state-machine.ts',
        find: 'batch.leaderEpoch < lossyEpoch',
        replace: 'batch.leaderEpoch < lossyEpoch && lossyEpoch - batch.leaderEpoch < 500_000',
      },
    ],
    detectors: [unit],
  },
  {
    name: 'an incomplete listing counts as having no transactions',
    history: 'Hypothetical: a loading coordinator lets a leader abort live transactions',
    rule: 'T-12',
    edits: [
      {
        file: 'broker/coordinators/transaction-coordinator.ts',
        find: '.add(config.nodeId)].map(list)))',
        replace: '.add(config.nodeId)].map(list))) ?? []',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'the abort of a forgotten transaction keeps its epoch',
    history: 'Hypothetical: the partition does not fence the zombie',
    rule: 'T-11',
    edits: [
      {
        file: 'broker/transactions/forgotten-transactions.ts',
        find: 'producerEpoch: producerEpochMax',
        replace: 'producerEpoch: entry.epoch',
      },
    ],
    detectors: [scripted],
  },
  {
    name: 'unknown transactions are aborted without a loss',
    history: 'Hypothetical: the abort is not tied to evidence',
    rule: 'T-12',
    edits: [{ file: 'broker/transactions/forgotten-transactions.ts', find: ' && partition.lossyEpoch !== NO_EPOCH', replace: '' }],
    detectors: [scripted],
  },
  {
    name: 'a mirror checks its open transactions at its own coordinators',
    history: 'Hypothetical: the transactions of the source count as forgotten',
    rule: 'T-12',
    edits: [{ file: 'broker/transactions/forgotten-transactions.ts', find: ' && it.extension.hasOwnEpochs', replace: '' }],
    detectors: [{ test: 'broker/cluster-tests/mirroring/mirror-producers.test.ts' }],
  },
  {
    name: 'a listing of transactions needs ALTER',
    history: 'Found by a review: brokers with only CLUSTER_ACTION left forgotten transactions open',
    rule: 'T-11',
    edits: [{ file: 'network/server/authorization/client-guards.ts', find: 'isListing && call.access.has(cluster)', replace: 'false' }],
    detectors: [scripted],
  },
  {
    name: 'a commit that only a snapshot knows is not searched for',
    history: 'Found by a review: a clean restart during a recovery split a transaction',
    rule: 'T-1',
    edits: [{ file: 'broker/transactions/marker-writer.ts', find: '{ ...marker, foundCommit }', replace: 'marker' }],
    detectors: [scripted],
  },
  {
    name: 'the search for the last commit passes an offset gap',
    history: 'Hypothetical: after compaction, an earlier commit lets a marker end a later transaction',
    rule: 'T-2',
    edits: [{ file: 'broker/transactions/last-commit.ts', find: 'header.baseOffset > next', replace: 'false' }],
    detectors: [{ test: 'broker/transactions/last-commit.test.ts' }],
  },
  {
    name: 'unknown producers are fenced for ever after a loss',
    history: 'Found by a review: no producer could continue after its id had expired',
    rule: 'T-12',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: 'return !loss.hasExpired', replace: 'return true' }],
    detectors: [unit],
  },
  {
    name: 'a record from before a loss dates the loss',
    history: 'Hypothetical: a zombie of a forgotten id is revived early',
    rule: 'T-11',
    edits: [{ file: 'coordinators/transactions/recovery.ts', find: 'epoch >= lossyEpoch', replace: 'true' }],
    detectors: [unit],
  },
]
