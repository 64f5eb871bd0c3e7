import { type Millis, NO_NODE } from '../../base/units.ts'
import { mirrorOf } from '../../metadata/mirrors.ts'
import { schemaIdsOf } from '../../metadata/schema-ids.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName, isRetriable } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { creatableTopic } from '../channels/creatable-topics.ts'
import { BrokerChannel } from '../channels/broker-channel.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { readOnlyRefusal } from '../replicas/features/mirror-rules.ts'
import { cleanupPolicyProblem } from './damage.ts'
import { lostSchemasFindings } from './lost-schemas.ts'
import { RestError } from './rest-error.ts'
import { outcome, type SchemasLeader, type SyncRequest, type SyncResponse } from './schemas-leader.ts'

export type TopicContext = Pick<BrokerContext, 'ports' | 'identity' | 'view' | 'links' | 'settings'>

type Outcome = Pick<SyncResponse, 'errorCode' | 'errorMessage'>

const commitTimeoutMs: Millis = 3_000
const requestTimeoutMs: Millis = 5_000

/** The requests of a registry to the leader of `_schemas` and to the controller. The methods throw or reject with RestError. */
export class SchemasTopic {
  private readonly context: TopicContext
  private readonly localLeader: SchemasLeader
  private readonly controller: ControllerChannel
  private readonly brokers: BrokerChannel

  constructor(context: TopicContext, localLeader: SchemasLeader, controller: ControllerChannel) {
    this.context = context
    this.localLeader = localLeader
    this.controller = controller
    this.brokers = new BrokerChannel(context, 'schemaRegistry')
  }

  close(): void {
    this.brokers.close()
  }

  /** Asks the controller if this broker's metadata lacks the topic, because another broker may just have created it. */
  async exists(): Promise<boolean> {
    // The controller may have lost the topic and the counter of ids.
    if (this.context.view.blockReason !== null)
      throw new RestError('unavailable', 'The metadata conflicts with the data of a broker. Run "odradek health".')
    if (this.context.view.image.topics.byName(SCHEMAS_TOPIC) !== undefined) return true
    try {
      return (await this.reserve(0, false)).hasTopic
    } catch (error) {
      if (!this.hasOlderController()) throw error
      return (await this.requestCreation({ validateOnly: true }))[0]?.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS
    }
  }

  async create(): Promise<void> {
    const [loss] = lostSchemasFindings(this.context.view)
    const topics = await this.requestCreation({ validateOnly: false })
    const failed = topics.find((it) => it.errorCode !== ErrorCode.NONE && it.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS)
    if (failed !== undefined) throw failure(`Cannot create the topic ${SCHEMAS_TOPIC}`, failed)
    if (loss !== undefined && topics[0]?.errorCode === ErrorCode.NONE)
      this.context.ports.log.write(
        'error',
        'schemas-lost',
        `${loss.message} The registry has now created an empty topic, so add --replace.`,
      )
  }

  requireWritable(): void {
    const { view } = this.context
    if (view.image.topics.byName(SCHEMAS_TOPIC) === undefined) return
    const mirror = mirrorOf(view.image, SCHEMAS_TOPIC)
    const readOnly = mirror && readOnlyRefusal(SCHEMAS_TOPIC, mirror)
    if (readOnly !== null) throw new RestError('notPermitted', readOnly.message)
    const problem = cleanupPolicyProblem(this.context)
    if (problem !== null) throw new RestError('storeFailed', problem)
  }

  /** One attempt. A lost connection is returned as an error code. */
  async sync(fields: Omit<SyncRequest, 'timeoutMs'>): Promise<SyncResponse> {
    const { image, config } = this.context.view
    const request = { ...fields, timeoutMs: commitTimeoutMs }
    const leader = image.topics.byName(SCHEMAS_TOPIC)?.partitions[0]?.leader ?? NO_NODE
    if (leader === NO_NODE) return outcome(ErrorCode.LEADER_NOT_AVAILABLE, 'the partition has no leader')
    if (leader === config.nodeId) return this.localLeader.sync(request)
    try {
      return await this.brokers.request(leader, apis.syncSchemas, request, { timeoutMs: requestTimeoutMs })
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return error.code === 'EUNSUPPORTED'
        ? outcome(ErrorCode.UNSUPPORTED_VERSION, `its leader, broker ${leader}, runs Kafka`)
        : outcome(ErrorCode.NETWORK_EXCEPTION, `its leader, broker ${leader}, did not respond`)
    }
  }

  /** An id above `highestId` that this cluster has never returned. */
  async newId(highestId: number): Promise<number> {
    return (await this.reserve(highestId, true)).highestId
  }

  /** For ids that were imported, mirrored or written by another registry. */
  async markIdsUsed(highestId: number): Promise<void> {
    if (highestId > schemaIdsOf(this.context.view.image).highestId) await this.reserve(highestId, false)
  }

  private async reserve(highestId: number, needsNewId: boolean): Promise<{ readonly highestId: number; readonly hasTopic: boolean }> {
    this.requireCurrentController()
    const response = await this.controller
      .request(apis.reserveSchemaId, 0, { highestId, needsNewId }, { timeoutMs: requestTimeoutMs, errorOf: (it) => it.errorCode })
      .catch((error: unknown) => {
        // The versions may have become known during the request.
        this.requireCurrentController()
        return withoutController(error)
      })
    if (response.errorCode !== ErrorCode.NONE) throw failure('Cannot reserve a schema id', response)
    return response
  }

  private async requestCreation({ validateOnly }: { readonly validateOnly: boolean }): Promise<readonly Outcome[]> {
    const request = { topics: [creatableTopic(SCHEMAS_TOPIC, this.context.view.config)], timeoutMs: requestTimeoutMs, validateOnly }
    const { topics } = await this.controller
      .request(apis.createTopics, apis.createTopics.versionMax, request, {
        timeoutMs: requestTimeoutMs,
        errorOf: (it) => it.topics[0]?.errorCode ?? ErrorCode.NONE,
      })
      .catch(withoutController)
    return topics
  }

  private hasOlderController(): boolean {
    const { versions } = this.controller
    return versions !== null && versions.best(apis.reserveSchemaId) === undefined
  }

  private requireCurrentController(): void {
    if (this.hasOlderController())
      throw new RestError(
        'unavailable',
        'The active controller runs Kafka, so no new schema can be stored. Try again after its replacement.',
      )
  }
}

function failure(summary: string, result: Outcome): RestError {
  return new RestError(isRetriable(result.errorCode) ? 'unavailable' : 'storeFailed', `${summary}: ${reasonOf(result)}`)
}

export function reasonOf({ errorCode, errorMessage }: Outcome): string {
  return errorMessage ?? errorName(errorCode)
}

function withoutController(error: unknown): never {
  throw error instanceof NoControllerError ? new RestError('unavailable', `The registry needs the controller. ${error.message}`) : error
}
