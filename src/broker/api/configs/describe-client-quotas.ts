import { type Outcome, refused } from '../../../controller/state/outcome.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { type QuotaEntity, quotaEntityTypes } from '../../../metadata/quotas-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf } from '../../../network/server/handlers.ts'

type Component = RequestOf<'describeClientQuotas'>['components'][number]

/** An entity matches by its name, by being the default entity, or by having the type at all. */
const MatchType = { EXACT: 0, DEFAULT: 1, SPECIFIED: 2 } as const

/** DescribeClientQuotas (48), versions 0–1 (ClientQuotasImage). A strict filter excludes entities with types that it does not name. */
export function describeClientQuotasHandler(image: () => ClusterImage): Handler<'describeClientQuotas'> {
  return ({ components, strict }) => {
    const refusal = filterRefusal(components)
    if (refusal !== null) return { ...refusal, entries: null }
    const entries = [...image().quotas.all()]
      .filter(({ entity }) => (!strict || entity.length === components.length) && components.every((it) => matches(it, entity)))
      .map(({ entity, quotas }) => ({ entity, values: [...quotas].map(([key, value]) => ({ key, value })) }))
    return { errorCode: ErrorCode.NONE, errorMessage: '', entries }
  }
}

function matches({ entityType, matchType, match }: Component, entity: QuotaEntity): boolean {
  return entity.some((it) => it.entityType === entityType && (matchType === MatchType.SPECIFIED || it.entityName === match))
}

function filterRefusal(components: readonly Component[]): Outcome | null {
  const types = new Set<string>()
  for (const component of components) {
    const { entityType } = component
    if (entityType === '') return refused('INVALID_REQUEST', 'Invalid empty entity type.')
    if (types.has(entityType)) return refused('INVALID_REQUEST', `Entity type ${entityType} cannot appear more than once in the filter.`)
    if (!quotaEntityTypes.includes(entityType)) return refused('UNSUPPORTED_VERSION', `Unsupported entity type ${entityType}`)
    const problem = matchProblem(component)
    if (problem !== null) return refused('INVALID_REQUEST', problem)
    types.add(entityType)
  }
  if (!types.has('ip') || types.size === 1) return null
  return refused(
    'INVALID_REQUEST',
    'Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.',
  )
}

function matchProblem({ matchType, match }: Component): string | null {
  switch (matchType) {
    case MatchType.EXACT:
      return match === null ? 'Request specified MATCH_TYPE_EXACT, but set match string to null.' : null
    case MatchType.DEFAULT:
      return match === null ? null : 'Request specified MATCH_TYPE_DEFAULT, but also specified a match string.'
    case MatchType.SPECIFIED:
      return match === null ? null : 'Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.'
    default:
      return `Unknown match type ${matchType}`
  }
}
