import { assert } from '../../../base/assert.ts'
import type { Timestamp } from '../../../base/units.ts'
import {
  brokersSupportLogins,
  hasKnownKinds,
  isAbandonedWork,
  isLoginId,
  loginConfigRecord,
  loginIdsOf,
  type LoginRecord,
  loginRecordOf,
  noExpiry,
} from '../../../metadata/console-logins.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { timelineOf } from '../../../metadata/timeline.ts'
import { LoginOperation } from '../../../protocol/messages/alter-console-login.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

export const loginsPerUserMax = 32
export const workPerBrokerMax = 16
/** For browser logins, and again for work. All share one znode of 1 MiB with the timeline. */
export const loginsBytesMax = 256 * 1024
/** A config value has at most 32,767 bytes. */
const recordBytesMax = 16 * 1024

type Request = ControllerRequest<'alterConsoleLogin'>
type Logins = Map<string, LoginRecord>

/**
 * AlterConsoleLogin (20205). Only `create` adds a record, so no renewal can undo a logout.
 * A request that changes something also removes the records that can never be valid again.
 */
export function alterConsoleLogin(
  { image }: ControllerState,
  request: Request,
  { receivedAt }: RequestContext,
  out: RecordBatch,
): ControllerResponse<'alterConsoleLogin'> {
  assert(receivedAt !== undefined, 'AlterConsoleLogin has the time of the controller')
  const now = Math.floor(receivedAt)
  const before = new Map(loginIdsOf(image).map((id) => [id, loginRecordOf(image, id)]))
  const after: Logins = new Map()
  for (const [id, record] of before) {
    // The broker may have kept the requested login alive while there was no quorum.
    if (record !== null && (id === request.id || !isObsolete(image, record, now))) after.set(id, record)
  }
  const outcome = change(image, after, request, now)
  if (isRefused(outcome)) return outcome
  for (const id of new Set([...before.keys(), ...after.keys()]))
    if (after.get(id) !== before.get(id)) out.add('config', loginConfigRecord(id, after.get(id) ?? null))
  return { ...done, user: after.has(request.id) ? '' : (before.get(request.id)?.user ?? '') }
}

/** An expired record stays for one more idle time, because a broker may have seen later uses, and clocks differ. */
function isObsolete(image: ClusterImage, record: LoginRecord, now: Timestamp): boolean {
  if (record.generation !== timelineOf(image).generation || isAbandonedWork(image, record)) return true
  return record.purpose === 'browser' && now >= Math.min(record.expiresAt, record.usedAt + record.idleMs) + record.idleMs
}

function change(image: ClusterImage, logins: Logins, request: Request, now: Timestamp): Outcome {
  const { operation, id, login } = request
  if (![request.lifetimeMs, login.idleMs].every((it) => Number.isSafeInteger(it) && it >= 0))
    return refused('INVALID_REQUEST', 'A duration is out of range.')
  const expiresAt = Math.min(now + request.lifetimeMs, noExpiry)
  switch (operation) {
    case LoginOperation.create:
      return create(image, logins, request, { now, expiresAt })
    case LoginOperation.use:
      return update(logins, id, { usedAt: now, idleMs: login.idleMs })
    case LoginOperation.extend: {
      const { displayName, groups, groupsProblem } = login
      return update(logins, id, { displayName, groups, groupsProblem, usedAt: now, renewedAt: now, expiresAt })
    }
    case LoginOperation.end:
      if (logins.get(id)?.storedKey === login.storedKey) logins.delete(id)
      return done
    case LoginOperation.endWork:
      for (const [other, { purpose }] of logins) if (purpose !== 'browser' && purpose === login.purpose) logins.delete(other)
      return done
    default:
      return refused('INVALID_REQUEST', `Operation ${operation} is unknown.`)
  }
}

function create(image: ClusterImage, logins: Logins, { id, login }: Request, times: { now: Timestamp; expiresAt: Timestamp }): Outcome {
  const broker = image.brokers.byId(login.brokerId)
  if (!isLoginId(id) || !hasKnownKinds(login) || broker === undefined) return refused('INVALID_REQUEST', 'The login is malformed.')
  if (!brokersSupportLogins(image)) return refused('UNSUPPORTED_VERSION', 'A broker runs Kafka.')
  // The broker repeats the request if the previous controller has resigned.
  if (logins.has(id)) return done
  const isBrowser = login.purpose === 'browser'
  if (isBrowser) evictOldest(logins, login.user)
  else if ([...logins.values()].filter((it) => it.purpose !== 'browser' && it.brokerId === broker.id).length >= workPerBrokerMax)
    return limitReached(`Broker ${broker.id} already runs ${workPerBrokerMax} operations.`)
  const { unknownTags: _tags, ...fields } = login
  return store(logins, id, {
    ...fields,
    startedAt: times.now,
    renewedAt: times.now,
    usedAt: times.now,
    expiresAt: isBrowser ? times.expiresAt : noExpiry,
    generation: timelineOf(image).generation,
    incarnationId: isBrowser ? '' : broker.incarnationId,
  })
}

/** A user who logs in repeatedly ends only logins of that user. */
function evictOldest(logins: Logins, user: string): void {
  const own = [...logins].filter(([, it]) => it.purpose === 'browser' && it.user === user)
  const newestFirst = own.sort(([, a], [, b]) => b.usedAt - a.usedAt)
  for (const [id] of newestFirst.slice(loginsPerUserMax - 1)) logins.delete(id)
}

function update(logins: Logins, id: string, fields: Partial<LoginRecord>): Outcome {
  const record = logins.get(id)
  if (record?.purpose !== 'browser') return refused('RESOURCE_NOT_FOUND', 'The login has ended.')
  return store(logins, id, { ...record, ...fields })
}

function store(logins: Logins, id: string, record: LoginRecord): Outcome {
  if (bytesOf(id, record) > recordBytesMax) return limitReached(`The login's name and groups exceed ${recordBytesMax} bytes.`)
  logins.set(id, record)
  const alike = [...logins].filter(([, it]) => (it.purpose === 'browser') === (record.purpose === 'browser'))
  const bytes = alike.reduce((sum, [other, it]) => sum + bytesOf(other, it), 0)
  return bytes > loginsBytesMax ? limitReached(`The cluster's logins would exceed ${loginsBytesMax} bytes.`) : done
}

/** As escaped in the JSON of a znode. */
function bytesOf(id: string, record: LoginRecord): number {
  const { name, value } = loginConfigRecord(id, record)
  return JSON.stringify({ [name]: value }).length
}

function limitReached(message: string): Outcome {
  return refused('THROTTLING_QUOTA_EXCEEDED', message)
}
