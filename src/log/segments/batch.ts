import { MalformedError } from '../../protocol/reader.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { readBatchHeader } from '../../protocol/records/batch-header.ts'

/** Returns the batch header at `at`, or the reason why it is invalid. Invalid bytes on disk are expected, so this does not throw. */
export function headerOrProblem(bytes: Buffer, at: number): BatchHeader | string {
  try {
    return readBatchHeader(bytes, at)
  } catch (error) {
    if (error instanceof MalformedError) return error.message
    throw error
  }
}
