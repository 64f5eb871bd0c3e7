import { DiskError } from '../../base/ports.ts'
import { logFamilies as families } from '../../base/metrics/families/logs.ts'
import { distributionOf } from '../../base/metrics/histogram.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { BrokerContext } from '../broker-context.ts'
import type { LogDirManager } from '../log-dirs/log-dir-manager.ts'

export function collectDirectories(writer: MetricWriter, context: BrokerContext, manager: LogDirManager): void {
  const { ports, config, directories, flushTimes } = context
  const online = directories.filter(({ failure }) => failure === null)
  writer.add(families.offlineDirectories, config.logDirs.length - online.length)
  writer.addDistribution(families.flushTime, distributionOf(flushTimes, ports.clock.mono()))
  for (const directory of online) {
    const pairs = labels({ dir: directory.path })
    const logsToLoad = directory.isOpened ? 0 : manager.logsToLoad.get(directory.path)
    if (logsToLoad !== undefined) writer.add(families.logsToRecover, logsToLoad, pairs)
    writer.add(families.isFull, Number(directory.isFull), pairs)
    writer.add(families.isSlow, Number(manager.isSlow(directory)), pairs)
    try {
      const { free, total } = ports.disk.space(directory.path)
      writer.add(families.freeBytes, free, pairs)
      writer.add(families.totalBytes, total, pairs)
    } catch (error) {
      // The space monitor logs a directory that cannot be measured.
      if (!(error instanceof DiskError)) throw error
    }
  }
}
