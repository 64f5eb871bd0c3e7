import type { Piece } from '../../base/file-range.ts'
import { type BorrowedBytes, copyBytes, viewBytes } from '../../base/borrowed.ts'
import type { Millis } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { browserAddressOf } from '../../protocol/browser-address.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { readRequestHeader, writeResponse } from '../../protocol/frames.ts'
import type { RequestHeader } from '../../protocol/messages/header.ts'
import type { ConnectionContext, HandlerTable, ServedApi } from './handlers.ts'

/** An unsupported API or version. Kafka has no response for it and closes the connection (SocketServer.parseRequestHeader). */
export class UnsupportedRequestError extends Error {
  override readonly name = 'RefusedRequest'
}

/**
 * Handles a request frame, and returns the response frame or null for no response.
 * @throws MalformedError, UnsupportedRequestError, and the handler's errors
 */
export function dispatch(
  table: HandlerTable,
  connection: ConnectionContext,
  received: BorrowedBytes,
  receivedAt: Millis,
): Piece[] | null | Promise<Piece[] | null> {
  // Produce is decoded in place. Every other handler may keep its request's bytes.
  const keepsBytes = received.length < 2 || received.readInt16BE(0) !== apis.produce.key
  const { header, body } = readRequestHeader(keepsBytes ? copyBytes(received) : viewBytes(received), (key) => table.get(key)?.api)
  const { requestApiKey: apiKey, requestApiVersion: apiVersion, correlationId } = header
  const served = table.get(apiKey)
  if (served === undefined || !served.api.listeners.includes(connection.listenerKind)) {
    throw new UnsupportedRequestError(`API ${apiKey} is not supported on a ${connection.listenerKind} listener`)
  }
  if (apiVersion < served.api.versionMin || apiVersion > served.api.versionMax) return unsupportedVersion(served, header)
  const clientId = header.clientId ?? ''
  connection.onClientId?.(clientId)
  const { principal, canonicalHost: clientHost } = connection
  return served.serve(body, {
    connection,
    principal,
    clientHost,
    browserAddress: browserAddressOf(header),
    apiKey,
    apiVersion,
    correlationId,
    clientId,
    receivedAt,
  })
}

/** For an ApiVersions request of a newer version, skips the body and responds in version 0 with the supported range (KIP-511). */
function unsupportedVersion({ api }: ServedApi, { requestApiVersion, correlationId }: RequestHeader): Piece[] {
  if (api.key === apis.apiVersions.key && requestApiVersion > api.versionMax) {
    const apiKeys = [{ apiKey: api.key, minVersion: api.versionMin, maxVersion: api.versionMax }]
    return writeResponse(apis.apiVersions, 0, correlationId, { errorCode: ErrorCode.UNSUPPORTED_VERSION, apiKeys })
  }
  throw new UnsupportedRequestError(
    `${api.name} version ${requestApiVersion} is not supported; the supported versions are ${api.versionMin} to ${api.versionMax}`,
  )
}
