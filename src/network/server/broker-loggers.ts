import { countBy } from '../../base/grouped.ts'
import { type LoggerLevel, loggerLevels, rootLogger } from '../../base/log-levels.ts'
import type { Log } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import { AlterOp, ResourceType } from '../../config/alter.ts'
import { ConfigSource, type DescribedConfig } from '../../config/effective.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { RequestContext, RequestOf, ResponseDraftOf } from './handlers.ts'

/** The BROKER_LOGGER resource (KIP-412; Kafka's RuntimeLoggerManager). Each node handles its own id, and stores nothing. */

type Resource = RequestOf<'incrementalAlterConfigs'>['resources'][number]
type Result = NonNullable<ResponseDraftOf<'incrementalAlterConfigs'>['responses']>[number]
type Refusal = Required<Pick<Result, 'errorCode' | 'errorMessage'>>

export interface LoggingNode {
  readonly nodeId: NodeId
  readonly log: Log
}

export function describeLoggers({ levels }: Log): readonly DescribedConfig[] {
  return (levels?.describe() ?? []).map(([name, value]) => ({
    name,
    value,
    readOnly: false,
    configSource: ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG,
    isSensitive: false,
    synonyms: [],
    configType: 0,
    documentation: '',
  }))
}

type Request = RequestOf<'incrementalAlterConfigs'>
type Response = ResponseDraftOf<'incrementalAlterConfigs'>
type AlterConfigs = (request: Request, context: RequestContext) => Promise<Response>

/** Applies the BROKER_LOGGER resources of a request, and passes the others to `next`. */
export function withBrokerLoggers(node: LoggingNode, next: AlterConfigs): AlterConfigs {
  const isLogger = (resource: Resource): boolean => resource.resourceType === ResourceType.BROKER_LOGGER
  return async (request, context) => {
    const own = request.resources.filter(isLogger)
    if (own.length === 0) return next(request, context)
    const counts = countBy(own, (it) => it.resourceName)
    const results = own.map((resource): Result => {
      const { resourceType, resourceName } = resource
      const refusal = counts.get(resourceName) === 1 ? refusalOf(node, resource) : invalidRequest('Each resource must appear at most once.')
      if (refusal === null && !request.validateOnly) apply(node.log, resource)
      return { resourceType, resourceName, errorCode: ErrorCode.NONE, errorMessage: null, ...refusal }
    })
    const resources = request.resources.filter((it) => !isLogger(it))
    if (resources.length === 0) return { responses: results }
    const others = await next({ ...request, resources }, context)
    return { responses: [...(others.responses ?? []), ...results] }
  }
}

function apply(log: Log, { configs }: Resource): void {
  for (const { name, value, configOperation } of configs) {
    const level = configOperation === AlterOp.SET ? (levelOf(value) ?? null) : null
    // A warning that precedes the change, so that the log shows why it falls silent.
    const message = level === null ? `Unsetting the log level of ${name}` : `Updating the log level of ${name} to ${level}`
    log.write('warn', 'log-level-changed', message, { logger: name, loggerLevel: level })
    log.levels?.set(name, level)
  }
}

function levelOf(value: string | null): LoggerLevel | undefined {
  return loggerLevels.find((it) => it === value)
}

function refusalOf({ nodeId, log }: LoggingNode, { resourceName, configs }: Resource): Refusal | null {
  if (new Set(configs.map((it) => it.name)).size < configs.length) return invalidRequest('Error due to duplicate config keys')
  if (!/^[+-]?\d{1,10}$/.test(resourceName))
    return invalidRequest(`Node id must be an integer, but it is: ${resourceName.slice(0, echoedCharactersMax)}`)
  if (Number(resourceName) !== nodeId) return invalidRequest(`Unexpected node id. Expected ${nodeId}, but received ${resourceName}`)
  for (const { name, value, configOperation } of configs) {
    if (configOperation === AlterOp.APPEND || configOperation === AlterOp.SUBTRACT) {
      const operation = configOperation === AlterOp.APPEND ? 'APPEND' : 'SUBTRACT'
      return invalidRequest(`${operation} operation is not allowed for the BROKER_LOGGER resource`)
    }
    const isSet = configOperation === AlterOp.SET
    if (!isSet && configOperation !== AlterOp.DELETE)
      return invalidRequest(`Unknown operation type ${configOperation} is not allowed for the BROKER_LOGGER resource`)
    if (log.levels?.has(name) !== true) return invalidConfig(`Logger ${name.slice(0, echoedCharactersMax)} does not exist!`)
    if (!isSet && name === rootLogger) return invalidRequest('Removing the log level of the root logger is not allowed')
    if (isSet && value === null) return invalidRequest(`Null value not supported for : ${name}`)
    if (isSet && levelOf(value) === undefined)
      return invalidConfig(
        `Cannot set the log level of ${name} to ${value?.slice(0, echoedCharactersMax)} as it is not a supported log level. Valid log levels are ${loggerLevels.toSorted().join(', ')}`,
      )
  }
  return null
}

/** Keeps an error message within the length of a protocol string. */
const echoedCharactersMax = 200

function invalidRequest(errorMessage: string): Refusal {
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}

function invalidConfig(errorMessage: string): Refusal {
  return { errorCode: ErrorCode.INVALID_CONFIG, errorMessage }
}
