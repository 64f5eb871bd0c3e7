// The requests that list, read and discard set-aside records. They travel in DescribeLogDirs and AlterReplicaLogDirs, whose rights on the
// cluster the pipeline has checked. Reading also needs READ on the records' topic, and discarding needs DELETE.
import { DiskError } from '../../../base/ports.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Draft, Tagged } from '../../../protocol/schema.ts'
import {
  discardSetAsideField,
  listSetAsideField,
  readSetAsideField,
  setAsideLogsField,
  setAsideResultField,
} from '../../../protocol/set-aside.ts'
import type { HandlerContext } from '../context.ts'

type Result = Draft<typeof setAsideResultField.schema>

/** Null unless the request asks for the list. */
export function listSetAside(broker: HandlerContext, request: Tagged): Tagged | null {
  if (listSetAsideField.read(request) === null) return null
  return setAsideLogsField.write({ logs: broker.setAside?.list({ rescan: true }) ?? [] })
}

/** Null unless the request reads or discards set-aside records. */
export function serveSetAside(broker: HandlerContext, request: Tagged, context: RequestContext): Promise<Tagged> | null {
  const path = (readSetAsideField.read(request) ?? discardSetAsideField.read(request))?.path
  if (path === undefined) return null
  return serve(broker, path, request, context)
    .catch((error: unknown): Result => {
      if (!(error instanceof DiskError)) throw error
      return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: error.message }
    })
    .then((result) => setAsideResultField.write(result))
}

async function serve({ setAside }: HandlerContext, path: string, request: Tagged, context: RequestContext): Promise<Result> {
  const read = readSetAsideField.read(request)
  const log = setAside?.find(path) ?? null
  if (log === 'offline') return { errorCode: ErrorCode.LOG_DIR_NOT_FOUND, errorMessage: 'The log directory is offline or unknown.' }
  if (log === null || setAside === undefined)
    return read === null ? { errorCode: ErrorCode.NONE } : { errorCode: ErrorCode.RESOURCE_NOT_FOUND, errorMessage: 'The log is gone.' }
  const { discardSetAside, readSetAside } = apis.alterReplicaLogDirs.rules
  const rule = read === null ? discardSetAside : readSetAside
  if (!accessOf(context).authorize(rule, log.topic)) return { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
  if (read !== null) return { errorCode: ErrorCode.NONE, ...(await setAside.read(read)) }
  const { type, name } = context.principal
  if (await setAside.discard(log, `${type}:${name} recovered or discarded them`)) return { errorCode: ErrorCode.NONE }
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'A topic restore has reserved this log.' }
}
