import { type QuotaEntity, quotaEntityKey, quotaEntityTypes } from '../../../metadata/quotas-image.ts'
import type { ClientQuotaRecordDraft } from '../../../metadata/records/configs.ts'
import { isIpAddress } from '../../../protocol/inet-address.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { exceedsOneBatch, tooLarge } from './request-size.ts'

type Request = ControllerRequest<'alterClientQuotas'>
type Response = ControllerResponse<'alterClientQuotas'>
type Operation = Request['entries'][number]['ops'][number]
type ValueType = 'INT' | 'LONG' | 'DOUBLE'

/** The keys of Kafka's QuotaConfig. */
const clientKeys: ReadonlyMap<string, ValueType> = new Map([
  ['producer_byte_rate', 'LONG'],
  ['consumer_byte_rate', 'LONG'],
  ['request_percentage', 'DOUBLE'],
  ['controller_mutation_rate', 'DOUBLE'],
])
const ipKeys: ReadonlyMap<string, ValueType> = new Map([['connection_creation_rate', 'INT']])
/** A smaller fraction counts as a rounding error. */
const fractionMax = 1e-6

/** AlterClientQuotas (49) v0–1, ClientQuotaControlManager. The changes to each entity are atomic. */
export function alterClientQuotas({ image }: ControllerState, request: Request, out: RecordBatch): Response {
  const results = new Map<string, { entity: QuotaEntity; problem: string | null; ops: readonly Operation[] }>()
  for (const { entity: parts, ops } of request.entries) {
    // As in Kafka, the last name counts if a type is repeated.
    const entity = [...new Map(parts.map((it) => [it.entityType, it.entityName]))].map(([entityType, entityName]) => ({
      entityType,
      entityName,
    }))
    const key = quotaEntityKey(entity)
    const problem = results.has(key) ? `Ignoring duplicate entity ${describe(entity)}` : (entityProblem(entity) ?? opsProblem(entity, ops))
    results.set(key, { entity, problem, ops })
  }
  const records = [...results.values()].flatMap(({ entity, problem, ops }) =>
    problem === null ? changes(entity, ops, image.quotas.of(entity)) : [],
  )
  if (exceedsOneBatch(records, (it) => [it.key, ...it.entity.map((part) => part.entityType + (part.entityName ?? ''))]))
    return alterClientQuotasFailed(request, tooLarge)
  if (!request.validateOnly) for (const record of records) out.add('clientQuota', record)
  const outcomeOf = (problem: string | null): Outcome => (problem === null ? done : refused('INVALID_REQUEST', problem))
  return { entries: [...results.values()].map(({ entity, problem }) => ({ ...outcomeOf(problem), entity })) }
}

export function alterClientQuotasFailed({ entries }: Request, outcome: Outcome): Response {
  return { entries: entries.map(({ entity }) => ({ ...outcome, entity })) }
}

function changes(entity: QuotaEntity, ops: readonly Operation[], current: ReadonlyMap<string, number>): ClientQuotaRecordDraft[] {
  return ops
    .filter(({ key, value, remove }) => (remove ? current.has(key) : current.get(key) !== value))
    .map(({ key, value, remove }) => ({ entity, key, value: remove ? 0 : value, remove }))
}

function describe(entity: QuotaEntity): string {
  return `ClientQuotaEntity(entries={${entity.map((it) => `${it.entityType}=${it.entityName ?? 'null'}`).join(', ')}})`
}

function entityProblem(entity: QuotaEntity): string | null {
  if (entity.length === 0) return 'Invalid empty client quota entity'
  for (const { entityType, entityName } of entity) {
    if (!quotaEntityTypes.includes(entityType)) return `Unhandled client quota entity type: ${entityType}`
    if (entityName === '') return `Empty ${entityType} not supported`
  }
  const isMixed = entity.length > 1 && entity.some((it) => it.entityType === 'ip')
  return isMixed ? 'Invalid quota entity combination, IP entity should not be combined with User or ClientId' : null
}

function opsProblem(entity: QuotaEntity, ops: readonly Operation[]): string | null {
  const ip = entity.find((it) => it.entityType === 'ip')
  const address = ip?.entityName ?? null
  // Kafka also accepts host names. A quota that it stored under one can still be removed.
  if (address !== null && !isIpAddress(address) && ops.some((it) => !it.remove))
    return `${address} is not a valid IP address. Host names are not supported.`
  const seen = new Set<string>()
  for (const { key, value, remove } of ops) {
    if (seen.has(key)) return `Duplicate quota key ${key} not updating quota for this entity ${describe(entity)}`
    seen.add(key)
    const problem = remove ? null : valueProblem(key, (ip === undefined ? clientKeys : ipKeys).get(key), value)
    if (problem !== null) return problem
  }
  return null
}

function valueProblem(key: string, type: ValueType | undefined, value: number): string | null {
  if (type === undefined) return `Invalid configuration key ${key}`
  if (Number.isNaN(value) || value <= 0) return `Quota ${key} must be greater than 0`
  if (type === 'DOUBLE') return null
  if (type === 'INT' && value > 2 ** 31 - 1) return `Proposed value for ${key} is too large for an INT.`
  if (value > 2 ** 63) return `Proposed value for ${key} is too large for a LONG.`
  return value % 1 > fractionMax ? `${key} cannot be a fractional value.` : null
}
