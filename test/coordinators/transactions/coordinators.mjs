// Sets up the transaction and group coordinators of a single-node cluster, Kafka or Odradek.
import { until } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'

/** @param {number} partitions of each internal topic */
export const coordinatorProperties = (partitions) => ({
  'offsets.topic.num.partitions': partitions,
  'transaction.state.log.num.partitions': partitions,
  'transaction.state.log.replication.factor': 1,
  'transaction.state.log.min.isr': 1,
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': 100,
})

/** Creates the internal topics if necessary, and waits until their partitions are loaded. @param {number} port */
export async function waitForCoordinators(port) {
  // Consecutive characters hash to consecutive partitions.
  const keys = ['a', 'b', 'c']
  const transactionalIdNotFound = 105
  const isLoaded = async () => {
    for (const keyType of [0, 1]) await ask(port, 'findCoordinator', 6, { keyType, coordinatorKeys: keys })
    const { groups } = await ask(port, 'offsetFetch', 9, { groups: keys.map((groupId) => ({ groupId, topics: null })) })
    const { transactionStates } = await ask(port, 'describeTransactions', 0, { transactionalIds: keys })
    // The broker also needs a block of producer ids from the controller.
    const { errorCode } = await ask(port, 'initProducerId', 5, { transactionalId: null, transactionTimeoutMs: 0 })
    return (
      errorCode === 0 &&
      groups.every((it) => it.errorCode === 0) &&
      transactionStates.every((it) => it.errorCode === transactionalIdNotFound)
    )
  }
  await until('the coordinators are loaded', isLoaded, { timeoutMs: 60_000 })
}
