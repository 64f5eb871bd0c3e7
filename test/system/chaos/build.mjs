// The modules that the verifiers load from the build, in addition to those of test/rig.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'

const load = (/** @type {string} */ path) => import(pathToFileURL(join(dist, path)).href)

export const { buildBatch } = await load('protocol/records/batch-builder.js')
export const { batchHeaders } = await load('protocol/records/batch-header.js')
export const { decodeRecords } = await load('protocol/records/records.js')
export const { ErrorCode, errorName, isRetriable } = await load('protocol/errors.js')
export const { HistoryReader } = await load('sim/history/ndjson.js')
export const { HistoryRecorder } = await load('sim/history/recorder.js')
export const { examine } = await load('sim/history/checker.js')
export const { describeAnomaly } = await load('sim/history/describe.js')
