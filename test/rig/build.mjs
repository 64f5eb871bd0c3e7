// The test harness imports product code only through this module. ODRADEK_DIST selects a build other than dist/ (tsc --outDir).
import { resolve, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './peers.mjs'

export const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))

/** @param {string} path */
export const load = (path) => import(pathToFileURL(join(dist, path)).href)

export const { apis, isKafkaApi } = await load('protocol/apis.js')
export const { readResponse, writeRequest } = await load('protocol/frames.js')
export const { ErrorCode, isRetriable } = await load('protocol/errors.js')
export const { buildBatch } = await load('protocol/records/batch-builder.js')
export const batchHeader = await load('protocol/records/batch-header.js')
export const { crc32c } = await load('protocol/records/crc32c.js')
export const { decodeRecords } = await load('protocol/records/records.js')

/** Decodes the records of all complete batches, skipping control batches. @param {Buffer} bytes */
export function recordsOf(bytes) {
  return [...batchHeader.batchHeaders(bytes)].flatMap(({ at, header }) =>
    header.isControl
      ? []
      : decodeRecords(bytes, at).map((record) => ({ ...record, stampedByLog: header.timestampType === 'LogAppendTime' })),
  )
}
