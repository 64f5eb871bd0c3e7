// The built-in schema registry. `SchemaRegistryService` imports this file at the first request.
import { quoted } from '../../base/log-text.ts'
import { printable } from '../../config/look-alikes.ts'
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
}

const requestOverheadBytes = 2 * 1024

export class Registry {
  private readonly ports: TopicContext['ports']
  private readonly clusterId: string
  private readonly analyzer: SchemaAnalyzer
  private readonly store: SchemaStore
  private readonly pendingBytesMax: number
  /** Counted apart, so that slow checks of submitted schemas cannot lock consumers out. */
  private readonly pendingBytes = { withBody: 0, withoutBody: 0 }

  constructor(context: TopicContext, { leader, controller, analyzer, stopped }: RegistryDeps) {
    const { schemasBytes } = context.view.config.memory
    const topic = new SchemasTopic(context, leader, controller)
    if (stopped.aborted) topic.close()
    else stopped.addEventListener('abort', () => topic.close())
    this.ports = context.ports
    this.clusterId = context.identity.clusterId
    this.analyzer = analyzer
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
      if (error instanceof SchemaError) return new RestError('invalidSchema', `The schema is not usable: ${error.message}.`).toResponse()
      if (error instanceof RestError) return error.toResponse()
      throw error
    } finally {
      this.pendingBytes[kind] -= bytes
    }
  }

  private callOf({ method, path, body, clientVersion, user, may }: RegistryRequest, query: string): Call {
    const { ports, clusterId, store, analyzer } = this
    const write: Call['write'] = async (decide) => {
      const { records, result } = await store.write(decide)
      const message = `Schema registry change by user ${quoted(user ?? 'ANONYMOUS')}: ${method} ${path}`
      if (records.length > 0) ports.log.write('info', 'schema-registry-change', printable(message))
      return result
    }
    const skipsMapEntries = clientVersion?.startsWith('javascript/') === true
    return { ports, clusterId, store, analyzer, body, may, write, skipsMapEntries, query: new URLSearchParams(query) }
  }
}
