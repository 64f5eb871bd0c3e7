// The built-in schema registry. `SchemaRegistryService` imports this file at the first request.
import { printable, quoted } from '../../base/log-text.ts'
import { type AuditTrail, success } from '../../network/server/audit/audit-trail.ts'
import { nameText } from '../../network/server/audit/config-text.ts'
import { SchemaError } from '../../schemas/codec.ts'
import type { ControllerChannel } from '../channels/controller-channel.ts'
import type { RegistryRequest, RegistryResponse, SchemaAnalyzer } from './contract.ts'
import { contentProblems } from './damage.ts'
import type { Call } from './rest/call.ts'
import { dispatch } from './rest/routes.ts'
import { RestError } from './rest-error.ts'
import { SchemaStore } from './schema-store.ts'
import type { SchemasLeader } from './schemas-leader.ts'
import { SchemasTopic, type TopicContext } from './schemas-topic.ts'

interface RegistryDeps {
  readonly leader: SchemasLeader
  readonly controller: ControllerChannel
  readonly analyzer: SchemaAnalyzer
  readonly stopped: AbortSignal
  readonly audit: AuditTrail
}

const requestOverheadBytes = 2 * 1024

export class Registry {
  private readonly ports: TopicContext['ports']
  private readonly clusterId: string
  private readonly analyzer: SchemaAnalyzer
  private readonly audit: AuditTrail
  private readonly store: SchemaStore
  private readonly pendingBytesMax: number
  /** Counted apart, so that slow checks of submitted schemas cannot lock consumers out. */
  private readonly pendingBytes = { withBody: 0, withoutBody: 0 }

  constructor(context: TopicContext, { leader, controller, analyzer, stopped, audit }: RegistryDeps) {
    const { schemasBytes } = context.view.config.memory
    const topic = new SchemasTopic(context, leader, controller)
    if (stopped.aborted) topic.close()
    else stopped.addEventListener('abort', () => topic.close())
    this.ports = context.ports
    this.clusterId = context.identity.clusterId
    this.analyzer = analyzer
    this.audit = audit
    this.store = new SchemaStore(context.ports, topic, schemasBytes, stopped)
    this.pendingBytesMax = schemasBytes / 4
  }

  /** As of the last read. */
  problems(): string[] {
    const problems = contentProblems(this.store.cached)
    // A repair through another broker must also end the warning of an idle one.
    if (problems.length > 0) this.store.read().catch(() => {})
    return problems
  }

  /** Rejects only because of a bug, or during a shutdown. */
  async handle(request: RegistryRequest): Promise<RegistryResponse> {
    const kind = request.body === '' ? 'withoutBody' : 'withBody'
    const bytes = requestOverheadBytes + request.path.length + request.body.length
    const [, path = '', query = ''] = /^([^?]*)(.*)$/s.exec(request.path) ?? []
    this.pendingBytes[kind] += bytes
    try {
      if (this.pendingBytes[kind] > this.pendingBytesMax)
        throw new RestError('tooManyRequests', 'Too many requests are in progress. Try again.')
      return { status: 200, body: await dispatch(this.callOf(request, query), request.method, path) }
    } catch (error) {
      if (isChange(request.method, path)) this.record(request, resultOf(error))
      if (error instanceof SchemaError) return new RestError('invalidSchema', `The schema is not usable: ${error.message}.`).toResponse()
      if (error instanceof RestError) return error.toResponse()
      throw error
    } finally {
      this.pendingBytes[kind] -= bytes
    }
  }

  /** The body is not logged, because a schema's rules and metadata may hold secrets. */
  private record({ actor, method, path }: RegistryRequest, result: string): void {
    this.audit.record(actor, 'SchemaRegistry', { object: `${nameText(method)} ${JSON.stringify(path)}`, details: [], result })
  }

  private callOf(request: RegistryRequest, query: string): Call {
    const { method, path, body, clientVersion, actor, may } = request
    const { ports, clusterId, store, analyzer } = this
    const write: Call['write'] = async (decide) => {
      const { records, result } = await store.write(decide)
      // Serializers register their schema at every start, which changes nothing.
      if (records.length === 0) return result
      const user = quoted(actor.principal.replace(/^User:/, ''))
      ports.log.write('info', 'schema-registry-change', printable(`Schema registry change by user ${user}: ${method} ${path}`))
      this.record(request, success)
      return result
    }
    const skipsMapEntries = clientVersion?.startsWith('javascript/') === true
    return { ports, clusterId, store, analyzer, body, may, write, skipsMapEntries, query: new URLSearchParams(query) }
  }
}

/** The other POST routes look up a schema or test its compatibility. */
function isChange(method: string, path: string): boolean {
  return method === 'PUT' || method === 'DELETE' || (method === 'POST' && /^\/+subjects\/[^/]+\/versions\/?$/.test(path))
}

function resultOf(error: unknown): string {
  const kind = error instanceof RestError ? error.kind : error instanceof SchemaError ? 'invalidSchema' : 'storeFailed'
  return kind === 'denied' ? 'TOPIC_AUTHORIZATION_FAILED' : kind.replace(/[A-Z]/g, '_$&').toUpperCase()
}
