import { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { LocalLog } from '../local-log.ts'
import { CorruptLogError } from '../outcomes.ts'
import { replayWindowBytes, scanBatches } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'

/** Accounts for bytes read, and resolves when the caller may continue. */
export type Pause = (bytes: number) => Promise<void>

/** Rebuilds the corrupt indexes of one log, for the scrubber and for reads. */
export class IndexRebuilder {
  private readonly log: LocalLog
  /** The base offsets of the segments whose indexes are being rebuilt. */
  private readonly inProgress = new Set<Offset>()

  constructor(log: LocalLog) {
    this.log = log
  }

  /**
   * Rebuilds the indexes of a rolled segment in temporary files, fsyncs them, and swaps them in synchronously. The log stays in use. A
   * truncation, a cleaning pass or a close aborts the rebuild without effect. Corruption in the segment itself is reported to
   * `onCorruptionDetected`.
   */
  async rebuild(segment: Segment, pause: Pause): Promise<void> {
    const { log } = this
    const { baseOffset } = segment
    if (segment === log.active || segment.size === 0 || this.inProgress.has(baseOffset)) return
    this.inProgress.add(baseOffset)
    const { generation } = log
    const isUnchanged = (): boolean => log.generation === generation && !log.closed && log.failure === null
    const rebuilt = segment.forIndexRebuild()
    try {
      if (!(await fill(log, segment, rebuilt, pause, isUnchanged))) return
      for (const path of rebuilt.indexPaths())
        await log.options.shared.files.pinned(path, (file) => file.sync().catch((error: unknown) => log.failWith(error)))
      if (!isUnchanged()) return
      log.replaceIndexes(segment, rebuilt)
      log.ports.log.write('info', 'index-mended', `Rebuilt index file ${segment.index.file.path} from its segment`)
    } catch (error) {
      if (!isUnchanged()) return
      if (error instanceof CorruptLogError) log.reportIfCorrupt(error)
      else if (error instanceof DiskError)
        log.ports.log.write('warn', 'index-not-mended', `Cannot rebuild the indexes of ${segment.logPath}: ${error.message}`)
      else throw error
    } finally {
      rebuilt.close()
      this.inProgress.delete(baseOffset)
      if (isUnchanged()) discard(log, rebuilt)
    }
  }
}

/** If this fails, the next startup deletes the files. */
function discard(log: LocalLog, rebuilt: Segment): void {
  try {
    for (const path of rebuilt.indexPaths()) log.ports.disk.remove(path)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
}

async function fill(log: LocalLog, segment: Segment, rebuilt: Segment, pause: Pause, isUnchanged: () => boolean): Promise<boolean> {
  rebuilt.resetIndexes()
  const scan = scanBatches({ from: 0, until: segment.size, checkCrc: false, windowBytes: replayWindowBytes }, (header, position) => {
    rebuilt.noteBatch(header, position, log.config.indexIntervalBytes)
    return 'continue'
  })
  const end = await log.options.shared.files.pinned(segment.logPath, async (file) => {
    let step = scan.next()
    while (step.done !== true) {
      const read = await file.readAsync(step.value.position, step.value.into)
      await pause(read)
      if (!isUnchanged()) return null
      step = scan.next(read)
    }
    return step.value
  })
  if (end === null) return false
  if (end.problem !== null) throw new CorruptLogError(segment.logPath, end.position, segment.baseOffset, end.problem)
  rebuilt.size = end.position
  rebuilt.finishIndexes()
  return true
}
