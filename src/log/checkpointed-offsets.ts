import type { Offset } from '../base/units.ts'
import { byName, CheckpointError, type CheckpointedOffset, parseOffsets } from './checkpoints.ts'
import type { LogPorts } from './options.ts'
import type { PartitionLog } from './partition-log.ts'

/** Reads an offset checkpoint file. A missing or malformed file has no entries. Throws DiskError. */
export function readOffsets(ports: LogPorts, path: string): Map<string, CheckpointedOffset> {
  if (!ports.disk.exists(path)) return new Map()
  try {
    return byName(parseOffsets(ports.disk.readSmall(path).toString()))
  } catch (error) {
    if (!(error instanceof CheckpointError)) throw error
    ports.log.write('warn', 'checkpoint-unreadable', `Cannot parse ${path}: ${error.message}. Ignoring its entries.`)
    return new Map()
  }
}

export function placed(log: PartitionLog, offset: Offset): CheckpointedOffset {
  return { topic: log.topic, partition: log.partition, offset }
}
