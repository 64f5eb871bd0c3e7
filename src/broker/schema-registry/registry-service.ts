import { messageOf } from '../../base/log-text.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { schemaIdsOf } from '../../metadata/schema-ids.ts'
import { accessOf } from '../../network/server/authorization/access.ts'
import type { Handler } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { noRegistryStatus } from '../../protocol/schema-registry-api.ts'
import type { ControllerChannel } from '../channels/controller-channel.ts'
import { type CreateAnalyzer, type RegistryRequest, type RegistryResponse, requestBodyBytesMax } from './contract.ts'
import { cleanupPolicyProblem, damageFindings, logStartProblem } from './damage.ts'
import type { Registry } from './registry.ts'
import { RestError } from './rest-error.ts'
import type { SchemasLeader } from './schemas-leader.ts'
import type { TopicContext } from './schemas-topic.ts'
import { actorOf, type AuditTrail } from '../../network/server/audit/audit-trail.ts'

interface ServiceDeps {
  readonly leader: SchemasLeader
  readonly controller: ControllerChannel
  readonly createAnalyzer: CreateAnalyzer
  readonly audit: AuditTrail
}

/** The schema registry of one broker. Its code loads with the first request. */
export class SchemaRegistryService {
  private readonly context: TopicContext
  private readonly deps: ServiceDeps
  private readonly stopped = new AbortController()
  private loading: Promise<Registry> | null = null
  private registry: Registry | null = null

  constructor(context: TopicContext, deps: ServiceDeps) {
    this.context = context
    this.deps = deps
  }

  stop(): void {
    this.stopped.abort()
  }

  /** The content of the topic is checked only after this broker's first request. */
  findings(): readonly NodeFinding[] {
    const ofTopic = [cleanupPolicyProblem(this.context), logStartProblem(this.deps.leader.logStartOffset)]
    return damageFindings([...ofTopic, ...(this.registry?.problems() ?? [])])
  }

  /** Never rejects. */
  async handle(request: RegistryRequest): Promise<RegistryResponse> {
    try {
      this.stopped.signal.throwIfAborted()
      return await (await (this.loading ??= this.load())).handle(request)
    } catch (error) {
      if (this.stopped.signal.aborted) return new RestError('unavailable', 'The broker is shutting down.').toResponse()
      this.context.ports.log.write('error', 'request-failed', `A request to the schema registry failed: ${messageOf(error)}`)
      return new RestError('storeFailed', "The request failed. The broker's log has the cause.").toResponse()
    }
  }

  private async load(): Promise<Registry> {
    const stopped = this.stopped.signal
    try {
      const [{ Registry }, analyzer] = await Promise.all([import('./registry.ts'), this.deps.createAnalyzer(stopped)])
      this.registry = new Registry(this.context, { ...this.deps, analyzer, stopped })
      return this.registry
    } catch (error) {
      this.loading = null
      throw error
    }
  }
}

/** CallSchemaRegistry (20070). It serves the REST API to the principal of a Kafka connection. */
export function callSchemaRegistryHandler(
  service: SchemaRegistryService | null,
  view: TopicContext['view'],
): Handler<'callSchemaRegistry'> {
  return async ({ method, path, body }, context) => {
    if (service === null)
      return {
        errorCode: ErrorCode.RESOURCE_NOT_FOUND,
        errorMessage: 'This broker has no schema registry.',
        status: statusWithoutRegistry(view.image),
        body: Buffer.alloc(0),
      }
    const access = accessOf(context)
    const may: RegistryRequest['may'] = (operation, resource, name) => access.has({ operation, resource }, name)
    const response =
      body.length > requestBodyBytesMax
        ? new RestError('tooLarge', `The body exceeds ${requestBodyBytesMax} bytes.`).toResponse()
        : await service.handle({ method, path, body: body.toString(), actor: actorOf(context), may })
    return { errorCode: ErrorCode.NONE, status: response.status, body: Buffer.from(response.body) }
  }
}

function statusWithoutRegistry(image: ClusterImage): number {
  if (schemaIdsOf(image).highestId === 0) return noRegistryStatus.neverUsed
  return [...image.brokers.all()].some((it) => it.fenced) ? noRegistryStatus.usedAndBrokerDown : noRegistryStatus.used
}
