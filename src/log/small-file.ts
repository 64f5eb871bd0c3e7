import type { Disk } from '../base/ports.ts'
import { withFile } from '../base/with-file.ts'

/**
 * Creates or atomically replaces a small file, without fsync. Use it only for files that can be rebuilt after a power failure, and whose
 * reader detects truncation. Durable files use Disk.replaceSmall. Throws DiskError.
 */
export function writeSmall(disk: Disk, path: string, content: Buffer | string): void {
  if (!disk.exists(path)) return writeInto(disk, path, content)
  // A concurrent Disk.replaceSmall of the same file uses a different temporary name.
  const temporary = `${path}.small.tmp`
  writeInto(disk, temporary, content)
  disk.rename(temporary, path)
}

function writeInto(disk: Disk, path: string, content: Buffer | string): void {
  withFile(disk, path, { create: true }, (file) => {
    file.truncate(0)
    file.write(0, [Buffer.from(content)])
  })
}
