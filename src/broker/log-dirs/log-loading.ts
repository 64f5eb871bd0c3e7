import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { DiskError, isOutOfSpace, type Log, type Ports } from '../../base/ports.ts'
import { type Millis, type Offset, partitionName } from '../../base/units.ts'
import type { LogConfig } from '../../log/log-config.ts'
import { holdAnyPartition } from '../../log/directory/unopened-logs.ts'
import { LogDirectory } from '../../log/log-directory.ts'

/** Interval between progress lines while logs are loading. */
const progressEveryMs: Millis = 1_000

/**
 * Loads the logs of all directories in parallel. A directory that fails meanwhile goes offline, unless it is the last one.
 *
 * Resolves with the previous broker epoch if no data can have been lost since that epoch, and with -1 otherwise. Rejects with DiskError
 * or DirectoryProblem.
 */
export async function openAllLogs(
  { clock, disk, log }: Pick<Ports, 'clock' | 'disk' | 'log'>,
  directories: readonly LogDirectory[],
  configOf: (topic: string) => LogConfig,
  onProgress: (path: string, remaining: number) => void,
): Promise<Offset> {
  const started = clock.mono()
  const limiter = new LogRateLimiter(progressEveryMs)
  const onOpened = (path: string) => (done: number, all: number) => {
    onProgress(path, all - done)
    const now = clock.mono()
    if (done === all || now - started < progressEveryMs || !limiter.admit(now)) return
    log.write('info', 'logs-loading', `Loading logs in ${path}: ${done} of ${all} loaded after ${Math.round(now - started)} ms`, {
      done,
      all,
    })
  }
  await LogDirectory.replayJournals(disk, directories)
  const allOpen = await Promise.all(
    directories.map((directory) => openOne(directory, directories, configOf, log, onOpened(directory.path))),
  )
  const ms = Math.round(clock.mono() - started)
  const count = directories.reduce((sum, directory) => sum + directory.logs.size, 0)
  log.write('info', 'logs-loaded', `Loaded ${count} logs in ${ms} ms`, { logs: count, ms })
  // Shutdown markers without any log are left over from a cluster whose data was removed.
  const hasLogs = holdAnyPartition(
    disk,
    directories.map(({ path }) => path),
  )
  return hasLogs && allOpen.every(Boolean) ? commonEpoch(directories) : -1
}

/** Gives a remedy only for disk errors. For corruption, `CorruptReplicas` logs what happens next. */
export function logOpenFailure(log: Log, name: string, error: Error): void {
  const remedy = isOutOfSpace(error) ? '. It will be opened once disk space is freed.' : '. Fix the cause, then restart this node.'
  const next = error instanceof DiskError ? remedy : ''
  log.write('error', 'partition-not-opened', `Failed to open the log of ${name} (its files are unchanged): ${error.message}${next}`)
}

/** Returns true if every log in the directory is open, or only waits for free disk space. */
async function openOne(
  directory: LogDirectory,
  all: readonly LogDirectory[],
  configOf: (topic: string) => LogConfig,
  log: Log,
  onOpened: (done: number, all: number) => void,
): Promise<boolean> {
  try {
    const { failed } = await directory.openAll(configOf, onOpened)
    for (const { topic, partition, error } of failed) logOpenFailure(log, partitionName(topic, partition), error)
    return failed.every(({ error }) => isOutOfSpace(error))
  } catch (error) {
    if (!(error instanceof DiskError) || all.every((it) => it.failure !== null)) throw error
    return false
  }
}

/**
 * As in Kafka (LogManager.readBrokerEpochFromCleanShutdownFiles), all directories must have the same epoch; a new or replaced directory
 * does not. After a kill, however, some directories may not have recorded the latest epoch yet, so the lowest one counts.
 */
function commonEpoch(directories: readonly LogDirectory[]): Offset {
  const epochs = directories.map((it) => it.previousBrokerEpoch)
  const wasKilled = directories.every((it) => !it.cleanShutdown)
  return wasKilled || epochs.every((it) => it === epochs[0]) ? Math.min(...epochs) : -1
}
