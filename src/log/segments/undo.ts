import { DiskError, type File } from '../../base/ports.ts'
import type { OpenFiles } from '../open-files.ts'

/** A write failed and could not be rolled back, so the log's state on disk is unknown. */
export class UndoError extends Error {
  override readonly name = 'UndoError'
  readonly disk: DiskError
  constructor(disk: DiskError) {
    super(`a failed write could not be undone: ${disk.message}`)
    this.disk = disk
  }
}

/**
 * Runs a write past the end of a file of `size` bytes, and truncates the file to `size` if the write fails. Throws DiskError, or UndoError
 * if the truncation fails too.
 */
export function orCut(files: OpenFiles, path: string, size: number, write: (file: File) => void): void {
  const file = files.use(path, size === 0)
  try {
    write(file)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    try {
      file.truncate(size)
    } catch {
      throw new UndoError(error)
    }
    throw error
  }
}
