import { DiskError, isOutOfFiles } from '../base/ports.ts'
import { describeOldFormat, oldFormatAt } from '../protocol/records/old-format.ts'
import type { OpenFiles } from './open-files.ts'
import { CorruptLogError } from './outcomes.ts'

const remedy =
  'The file is intact and is left unchanged. Use Apache Kafka to copy these records to a new topic, or delete them ' +
  '(odradek topic delete-records, on Kafka if the partition does not open here)'

/**
 * A segment holds intact messages of format 0 or 1. They fail a read as corrupt bytes do, so every handler of CorruptLogError applies, but
 * the replica is never truncated, set aside or fetched again for them.
 */
export class OldFormatError extends CorruptLogError {}

/**
 * Returns an OldFormatError if such a message caused `error`, otherwise `error`. It reads the segment, so use it only on failure paths.
 * Without a free file descriptor the cause stays unknown, and the DiskError is returned so that the caller does not act on a guess.
 */
export function explainUnreadable(files: OpenFiles, error: CorruptLogError): CorruptLogError | DiskError {
  const { path, position, validUntil } = error
  if (error instanceof OldFormatError || !path.endsWith('.log')) return error
  try {
    const file = files.use(path)
    const magic = oldFormatAt((at, length) => {
      const bytes = Buffer.allocUnsafe(length)
      return bytes.subarray(0, file.read(at, bytes))
    }, position)
    return magic === null ? error : new OldFormatError(path, position, validUntil, `${describeOldFormat(magic)}. ${remedy}`)
  } catch (failure) {
    if (!(failure instanceof DiskError)) throw failure
    return isOutOfFiles(failure) ? failure : error
  }
}
