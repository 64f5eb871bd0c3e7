import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import type { HandlerContext } from '../context.ts'
import { serveSetAside } from './set-aside.ts'
import { alterDeletedReplicas } from './deleted-topics.ts'

type TopicResult = NonNullable<ResponseDraftOf<'alterReplicaLogDirs'>['results']>[number]
type Result = NonNullable<TopicResult['partitions']>[number]

/**
 * AlterReplicaLogDirs (34), versions 1 and 2: moves replicas between this broker's log directories (KIP-113). It responds once the copy has
 * started; DescribeLogDirs reports the progress. A partition listed under two directories gets a result for each, and the later one wins.
 * A request with a private field reserves or purges deleted replicas instead.
 */
export function alterReplicaLogDirsHandler(broker: HandlerContext): Handler<'alterReplicaLogDirs'> {
  return async (request, context) => {
    const aboutDeleted = alterDeletedReplicas(broker, request, context)
    if (aboutDeleted !== null) return aboutDeleted
    const setAside = serveSetAside(broker, request, context)
    if (setAside !== null) return { results: [], ...(await setAside) }
    const byTopic = new Map<string, Result[]>()
    for (const { path, topics } of request.dirs) {
      for (const { name, partitions } of topics) {
        const results = byTopic.get(name) ?? []
        byTopic.set(name, results)
        for (const partitionIndex of partitions)
          results.push({ partitionIndex, errorCode: await broker.moveReplica(name, partitionIndex, path) })
      }
    }
    return { results: [...byTopic].map(([topicName, partitions]) => ({ topicName, partitions })) }
  }
}
