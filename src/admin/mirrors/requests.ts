import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { alterMirrorRequest, inspectMirrorSourceResponse, SourceAddress } from '../../protocol/messages/mirrors.ts'
import type { Draft, Message } from '../../protocol/schema.ts'
import { abbreviated } from '../abbreviated.ts'

export type InspectedSource = Message<typeof inspectMirrorSourceResponse>

/** Rejects if any topic was refused. Except in a switch, the other topics have changed nevertheless. */
export async function alterMirror(client: AdminClient, request: Draft<typeof alterMirrorRequest>): Promise<void> {
  // The controller defers the topics that do not fit into one metadata batch with a transient error.
  const { errorCode, errorMessage, topics } = await client.toController(apis.alterMirror, request, {
    errorCodes: (it) => [it.errorCode, ...it.topics.map((topic) => topic.errorCode)],
  })
  const verb = request.operation === 'failover' ? 'fail over' : request.operation
  check(errorCode, request.link === '' ? `${verb} the topics` : `${verb} link ${request.link}`, errorMessage)
  const [first, ...others] = topics.filter((it) => it.errorCode !== ErrorCode.NONE)
  if (first === undefined) return
  const { code, message } = brokerError(first.errorCode, `${verb} topic ${first.name}`, first.errorMessage)
  const more = others.length === 0 ? '' : ` Also refused: ${abbreviated(others.map((it) => it.name))}.`
  throw new AdminError(code, message + more + (topics.length > others.length + 1 ? ' The other topics were accepted.' : ''))
}

/** A broker connects to the source, so the caller needs neither its credentials nor a route to it. */
export async function inspectSource(
  client: AdminClient,
  { bootstrapServers, credentials }: SourceAddress,
  compare: readonly string[] = [],
): Promise<InspectedSource> {
  return checkInspection(bootstrapServers, await client.toAny(apis.inspectMirrorSource, { bootstrapServers, credentials, compare }))
}

export function checkInspection(bootstrapServers: readonly string[], response: InspectedSource): InspectedSource {
  const { errorCode, errorMessage, problem } = response
  const action = `use the source ${bootstrapServers.join()}`
  if (problem !== '') throw new AdminError(errorName(errorCode), `Cannot ${action} (${problem}): ${errorMessage}`)
  check(errorCode, action, errorMessage)
  return response
}

export function named(names: readonly string[]): { name: string }[] {
  return names.map((name) => ({ name }))
}
