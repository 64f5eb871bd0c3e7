import { asBuffers, isBuffer, type Piece } from '../base/file-range.ts'
import { int16At, putInt32 } from '../base/big-endian.ts'
import { type Borrowed, type BorrowedBytes, viewBytes } from '../base/borrowed.ts'
import type { Api } from './apis.ts'
import { clientApis } from './client-apis.ts'
import { codec } from './codec.ts'
import { requestHeader, type RequestHeader, responseHeader } from './messages/header.ts'
import { MalformedError, Reader } from './reader.ts'
import { type Draft, type Message, type Schema, type Tagged, within } from './schema.ts'
import { Writer } from './writer.ts'

/** Bytes of the int32 that precedes every request and response. */
export const frameSizeBytes = 4

/** Flexible request versions use header version 2, and the others use 1. */
export function requestHeaderVersion(api: Api, version: number): number {
  return within(api.request.flexibleVersions, version) ? 2 : 1
}

/** The ApiVersions response always uses header version 0, because the client does not know the broker's versions yet (KIP-511). */
export function responseHeaderVersion(api: Api, version: number): number {
  return api.key !== clientApis.apiVersions.key && within(api.response.flexibleVersions, version) ? 1 : 0
}

export interface IncomingRequest {
  readonly header: RequestHeader
  /** Positioned at the first byte of the body. */
  readonly body: Reader
}

/**
 * Reads the request header from a frame without its size prefix. This also works for unsupported APIs and versions, because the fields that
 * all headers share come first. @throws MalformedError
 */
export function readRequestHeader(frame: Buffer, apiOf: (key: number) => Api | undefined): IncomingRequest {
  if (frame.length < 8) throw new MalformedError(`a request of ${frame.length} bytes is too short for a header`)
  const api = apiOf(int16At(frame, 0))
  const body = new Reader(frame)
  const version = api === undefined ? 1 : requestHeaderVersion(api, int16At(frame, 2))
  const header = codec(requestHeader, version).read(body)
  return { header, body }
}

/** Encodes a response frame, including its size prefix, as a list of buffers for one vectored write. */
export function writeResponse<S extends Schema>(api: Api<Schema, S>, version: number, correlationId: number, body: Draft<S>): Buffer[] {
  return asBuffers(writeResponsePieces(api, version, correlationId, body))
}

/** Like `writeResponse`, for a body that may have file ranges. */
export function writeResponsePieces<S extends Schema>(
  api: Api<Schema, S>,
  version: number,
  correlationId: number,
  body: Draft<S>,
): Piece[] {
  const writer = new Writer()
  writer.int32(0)
  codec(responseHeader, responseHeaderVersion(api, version)).write(writer, { correlationId })
  codec(api.response, version).write(writer, body)
  return finishFrame(writer)
}

export function writeRequest<S extends Schema>(
  api: Api<S>,
  version: number,
  correlationId: number,
  clientId: string | null,
  body: Draft<S>,
  headerTags?: Tagged,
): Buffer[] {
  const writer = new Writer()
  writer.int32(0)
  const headerVersion = requestHeaderVersion(api, version)
  codec(requestHeader, headerVersion).write(writer, {
    requestApiKey: api.key,
    requestApiVersion: version,
    correlationId,
    clientId,
    ...(headerVersion >= 2 && headerTags),
  })
  codec(api.request, version).write(writer, body)
  return asBuffers(finishFrame(writer))
}

function finishFrame(writer: Writer): Piece[] {
  const size = writer.size - frameSizeBytes
  const parts = writer.finishPieces()
  if (parts[0] !== undefined && isBuffer(parts[0])) putInt32(parts[0], 0, size)
  return parts
}

/** Decodes a response frame without its size prefix. @throws MalformedError */
export function readResponse<S extends Schema>(
  api: Api<Schema, S>,
  version: number,
  frame: Buffer,
): { readonly correlationId: number; readonly body: Message<S> } {
  const reader = new Reader(frame)
  const { correlationId } = codec(responseHeader, responseHeaderVersion(api, version)).read(reader)
  const body = codec(api.response, version).read(reader)
  reader.expectEnd(api.response.name)
  return { correlationId, body }
}

/** Like `readResponse`, for a frame in reused memory. Returns the body. @throws MalformedError */
export function readResponseInPlace<S extends Schema>(api: Api<Schema, S>, version: number, frame: BorrowedBytes): Borrowed<Message<S>> {
  return readResponse(api, version, viewBytes(frame)).body as Borrowed<Message<S>>
}
