// Changes that other programs request through ZooKeeper. Each becomes the admin request that a client would send.
import { messageOf } from '../base/log-text.ts'
import type { TopicPartition } from '../base/units.ts'
import type { ExternalChange, IgnoredZnode } from '../metadata/external-change.ts'
import { exactFilterOf } from '../network/security/acls/acl-filter.ts'
import { apis } from '../protocol/apis.ts'
import { decode, encode } from '../protocol/codec.ts'
import { ErrorCode, errorName } from '../protocol/errors.ts'
import type { NodeFinding } from '../protocol/health-fields.ts'
import type { Draft, Schema } from '../protocol/schema.ts'
import type { ApiCommand, ControllerApi, ControllerReply, RequestContext } from './state/commands.ts'

type Submit = (command: ApiCommand, respond: (reply: ControllerReply) => void) => void

/** Resolves with null once the change is committed, or with the reason for its refusal as a sentence. */
export function submitExternalChange(change: ExternalChange, submit: Submit): Promise<string | null> {
  let command: ApiCommand
  try {
    command = commandFor(change)
  } catch (error) {
    return Promise.resolve(`It does not fit a request (${messageOf(error)}).`)
  }
  return new Promise((resolve) => submit(command, ({ response }) => resolve(refusalIn(response))))
}

const SET = 0
const DELETE = 1
const PREFERRED_ELECTION = 0
/** The state machine reads no timeout. */
const timeoutMs = 0

function commandFor(change: ExternalChange): ApiCommand {
  switch (change.kind) {
    case 'createTopic': {
      const assignments = change.assignment.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
      const configs = [...change.configs].map(([name, value]) => ({ name, value }))
      const topics = [{ name: change.name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
      return commandOf('createTopics', { topics, timeoutMs, validateOnly: false })
    }
    case 'addPartitions': {
      const topics = [{ name: change.name, count: change.count, assignments: change.assignment.map((brokerIds) => ({ brokerIds })) }]
      return commandOf('createPartitions', { topics, timeoutMs, validateOnly: false })
    }
    case 'deleteTopic':
      return commandOf('deleteTopics', { topics: [{ name: change.name }], timeoutMs })
    case 'reassignPartitions': {
      const topics = byTopic(change.partitions).map(([name, moves]) => ({
        name,
        partitions: moves.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas })),
      }))
      return commandOf('alterPartitionReassignments', { topics, timeoutMs })
    }
    case 'electPreferredLeaders': {
      const topicPartitions = byTopic(change.partitions).map(([topic, all]) => ({ topic, partitions: all.map((it) => it.partition) }))
      return commandOf('electLeaders', { electionType: PREFERRED_ELECTION, topicPartitions, timeoutMs })
    }
    case 'alterConfigs': {
      const configs = [...change.values].map(([name, value]) => ({ name, value, configOperation: value === null ? DELETE : SET }))
      const resources = [{ resourceType: change.resource.type, resourceName: change.resource.name, configs }]
      return commandOf('incrementalAlterConfigs', { resources, validateOnly: false })
    }
    default:
      return securityCommandFor(change)
  }
}

function securityCommandFor(change: Extract<ExternalChange, { kind: `${string}${'Quotas' | 'Credential' | 'Acls'}` }>): ApiCommand {
  switch (change.kind) {
    case 'alterQuotas': {
      const ops = [...change.values].map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
      return commandOf('alterClientQuotas', { entries: [{ entity: change.entity, ops }], validateOnly: false })
    }
    case 'setScramCredential': {
      const { name, mechanism, iterations, salt, storedKey, serverKey } = change.credential
      // The salted password is unknown. It is only checked for being empty, because the context has the keys.
      const upsertions = [{ name, mechanism, iterations, salt, saltedPassword: storedKey }]
      return commandOf('alterUserScramCredentials', { upsertions, deletions: [] }, { scramKeys: { storedKey, serverKey } })
    }
    case 'removeScramCredential':
      return commandOf('alterUserScramCredentials', { upsertions: [], deletions: [{ name: change.name, mechanism: change.mechanism }] })
    case 'createAcls':
      return commandOf('createAcls', { creations: change.acls.map((it) => ({ ...it, resourcePatternType: it.patternType })) })
    case 'deleteAcls': {
      const filters = change.acls.map(exactFilterOf)
      return commandOf('deleteAcls', { filters })
    }
  }
}

function byTopic<T extends TopicPartition>(partitions: readonly T[]): readonly (readonly [string, readonly T[]])[] {
  return [...Map.groupBy(partitions, (it) => it.topic)]
}

/** Encodes and decodes the request, which applies the defaults and the range checks of the wire format. */
function commandOf<K extends ControllerApi>(
  api: K,
  draft: Draft<(typeof apis)[K]['request']>,
  context: Partial<RequestContext> = {},
): ApiCommand {
  const schema: Schema = apis[api].request
  const version = schema.validVersions.to
  const request = decode(schema, version, encode(schema, version, draft as Draft<Schema>))
  return { api, request, context: { version, ...context } } as unknown as ApiCommand
}

/** The first error at any level of a response. */
function refusalIn(part: unknown): string | null {
  if (typeof part !== 'object' || part === null || Buffer.isBuffer(part)) return null
  const code = 'errorCode' in part ? Number(part.errorCode) : ErrorCode.NONE
  if (code !== ErrorCode.NONE && code !== ErrorCode.ELECTION_NOT_NEEDED) {
    const message = 'errorMessage' in part && typeof part.errorMessage === 'string' ? part.errorMessage : errorName(code)
    return message.endsWith('.') ? message : `${message}.`
  }
  for (const value of Object.values(part)) {
    const refusal = refusalIn(value)
    if (refusal !== null) return refusal
  }
  return null
}

const reportedZnodesMax = 50

export function znodeFindings(ignored: readonly IgnoredZnode[]): readonly NodeFinding[] {
  const messages = ignored.slice(0, reportedZnodesMax).map(({ path, problem }) => `The controller ignores znode ${path}. ${problem}`)
  const omitted = ignored.length - messages.length
  if (omitted > 0) messages.push(`The controller ignores ${omitted} more znodes. Its log lists them as znode-ignored.`)
  return messages.map((message) => ({ kind: 'znode-ignored', message, nodes: [], partitions: [], isWarning: false }))
}
