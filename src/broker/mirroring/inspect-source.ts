import type { Finding } from '../../metadata/promotions.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { PlannedPromotion } from '../../protocol/messages/mirrors.ts'
import type { MirrorContext } from './context.ts'
import { isExpected, problemOf, SourceError } from './source-error.ts'
import { readSource } from './sync/cluster-state.ts'
import { compareLogs } from './sync/compare-logs.ts'

/** InspectMirrorSource. A failure is INVALID_REQUEST with a `problem`, because the source's own code would seem to describe this cluster. */
export async function inspectSource(
  context: MirrorContext,
  request: RequestOf<'inspectMirrorSource'>,
  check: (promotion: PlannedPromotion) => Promise<Finding[]>,
): Promise<ResponseDraftOf<'inspectMirrorSource'>> {
  let client: AdminClient | undefined
  try {
    client = await context.connect(request)
    const source = await readSource(client, null)
    const { clusterId, nextProducerId, mirrorStates } = source
    if (clusterId === context.identity.clusterId)
      throw new SourceError('same-cluster', `The source has this cluster's id, ${clusterId}. A cluster cannot mirror itself.`)
    const comparisons = Map.groupBy(await compareLogs(context, client, source, request.compare), (it) => it.topic)
    const topics = [...source.topics.values()].map((it) => ({ ...it, comparison: comparisons.get(it.name) ?? [] }))
    const checked = request.promotion && { isChecked: true, findings: await check(request.promotion) }
    return {
      ...checked,
      errorCode: ErrorCode.NONE,
      problem: '',
      clusterId,
      redirectPhase: source.redirect?.clusterId === context.identity.clusterId ? source.redirect.phase : '',
      supportsMirroring: mirrorStates !== 'unsupported',
      nextProducerId,
      topics,
    }
  } catch (error) {
    if (!isExpected(error)) throw error
    const { problem, detail } = problemOf(error)
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage: detail,
      problem,
      clusterId: '',
      supportsMirroring: false,
      nextProducerId: 0,
      topics: [],
    }
  } finally {
    client?.close()
  }
}
