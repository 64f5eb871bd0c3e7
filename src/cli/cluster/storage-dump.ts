// `odradek storage dump`: the records of segment files, without a broker.
import { type FileHandle, open } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { recordJsonLine } from '../../admin/records/record-json.ts'
import { batchRecords } from '../../client/records/batch-records.ts'
import { journalFileName } from '../../log/journal/files.ts'
import { pathExists } from '../../node/system/files.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { batchHeaderBytes, batchSizeAt, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { CommandError, type Context } from './context.ts'

const decompressedBytesMax = 2 ** 31 - 1

export async function dump(context: Context, paths: readonly string[]): Promise<void> {
  for (const directory of new Set(paths.map((it) => resolve(it, '..', '..')))) {
    if (pathExists(resolve(directory, journalFileName)))
      context.note(`${directory} has a journal. After a power loss, records may be missing until you run "odradek storage replay-journal".`)
  }
  for (const path of paths) {
    const file = await open(path)
    try {
      await dumpSegment(context, path, file)
    } finally {
      await file.close()
    }
  }
}

async function dumpSegment(context: Context, path: string, file: FileHandle): Promise<void> {
  const [, topic = '', index = '0'] = /^(.+)-(\d+)(?:\.\w+-[a-z]+)?$/.exec(basename(dirname(resolve(path)))) ?? []
  const { size } = await file.stat()
  let position = 0
  let hasTransactions = false
  const read = async (length: number | null): Promise<Buffer> => {
    if (length === null || position + length > size) throw new MalformedError('the batch is incomplete')
    return (await file.read(Buffer.alloc(length), 0, length, position)).buffer
  }
  try {
    while (position < size) {
      const bytes = await read(batchSizeAt(await read(batchHeaderBytes), 0))
      const header = readBatchHeader(bytes, 0)
      const records = [...batchRecords({ topic, partition: Number(index) }, bytes, { at: 0, header }, decompressedBytesMax)]
      if (header.isTransactional && !hasTransactions) context.note(`${path} has transactions. The output includes open and aborted ones.`)
      hasTransactions ||= header.isTransactional
      if (!header.isControl) await context.write(records.map((it) => (typeof it === 'object' ? `${recordJsonLine(it)}\n` : '')).join(''))
      position += bytes.length
    }
  } catch (error) {
    throw error instanceof MalformedError ? new CommandError(`Cannot read ${path} from byte ${position}: ${error.message}.`) : error
  }
}
