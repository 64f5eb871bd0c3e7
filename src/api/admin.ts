import { describeCluster } from '../admin/cluster.ts'
import { withDoubtAfterResend } from '../admin/resent-changes.ts'
import { AdminClient } from '../network/client/admin-client.ts'
import { clientPorts } from '../node/system/client-ports.ts'
import { clearInterval, setInterval } from '../node/system/real-timers.ts'
import * as operations from './admin-operations.ts'
import { check } from '../client/arguments/library-checks.ts'
import { connectionKeys, connectionOf, withIgnoredKeys } from '../client/node/connection-options.ts'
import type { Admin, AdminOptions } from './index.ts'

const keepAliveMs = 60_000

export async function openAdmin(options: AdminOptions): Promise<Admin> {
  const onClusterChanged = (message: string): void => process.emitWarning(message)
  const { ignored, ...connection } = connectionOf(check.options('the options of connectAdmin', options, connectionKeys))
  const client = new AdminClient(clientPorts(), {
    ...connection,
    bootstrapSetting: 'bootstrapServers',
    isMonitored: true,
    onClusterChanged,
    onProblem: ({ message, code }) => process.emitWarning(message, { code }),
  })
  const pending = new Set<Promise<unknown>>()

  function bound<Args extends unknown[], Result>(operation: (client: AdminClient, ...args: Args) => Promise<Result>) {
    return async (...args: Args): Promise<Result> => {
      const result = withDoubtAfterResend(client, () => operation(client, ...args))
      pending.add(result)
      // The clock's timers do not keep the process alive, and between two attempts nothing else does.
      const keepAlive = setInterval(() => {}, keepAliveMs)
      try {
        return await result
      } finally {
        clearInterval(keepAlive)
        pending.delete(result)
      }
    }
  }

  async function close(): Promise<void> {
    client.close()
    await Promise.allSettled(pending)
  }

  try {
    await bound(describeCluster)()
  } catch (error) {
    await close()
    throw withIgnoredKeys(error, ignored)
  }
  if (ignored.length > 0) process.emitWarning(ignored.join(' '), { code: 'OPTION_IGNORED' })
  return {
    health: bound(operations.health),
    listTopics: bound(operations.listTopics),
    describeTopic: bound(operations.describeTopic),
    createTopic: bound(operations.createTopic),
    createPartitions: bound(operations.createPartitions),
    // The types cannot show that the options select the overload.
    alterTopicConfig: bound(operations.alterTopicConfig) as Admin['alterTopicConfig'],
    deleteTopic: bound(operations.deleteTopic) as Admin['deleteTopic'],
    listGroups: bound(operations.listGroups),
    describeGroup: bound(operations.describeGroup),
    resetOffsets: bound(operations.resetOffsets),
    deleteOffsets: bound(operations.deleteOffsets),
    deleteGroup: bound(operations.deleteGroup),
    listQueues: bound(operations.listQueues),
    describeQueue: bound(operations.describeQueue),
    createQueue: bound(operations.createQueue),
    listJobs: bound(operations.listJobs),
    listDeadJobs: bound(operations.listDeadJobs),
    discardDeadJobs: bound(operations.discardDeadJobs),
    retryQueue: bound(operations.retryQueue),
    retryNow: bound(operations.retryNow),
    pauseQueue: bound(operations.pauseQueue),
    resumeQueue: bound(operations.resumeQueue),
    purgeQueue: bound(operations.purgeQueue),
    deleteQueue: bound(operations.deleteQueue),
    apply: bound(operations.apply),
    exportResources: bound(operations.exportResources),
    drain: bound(operations.drain),
    undrain: bound(operations.undrain),
    close,
    [Symbol.asyncDispose]: close,
  }
}
