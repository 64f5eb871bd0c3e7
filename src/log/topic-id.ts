import { assert } from '../base/assert.ts'
import { DiskError } from '../base/ports.ts'
import { NO_UUID, type Uuid } from '../base/units.ts'
import { withFile } from '../base/with-file.ts'
import { CheckpointError, formatPartitionMetadata, parsePartitionMetadata } from './checkpoints.ts'
import { type LogPorts, partitionMetadataName, type PartitionLogOptions } from './options.ts'

/** Reads the topic id from partition.metadata, or writes it for a new partition. Returns null if the file is missing, empty or malformed. */
export function initTopicId(ports: LogPorts, options: PartitionLogOptions, isNew: boolean): Uuid | null {
  const path = `${options.directory}/${partitionMetadataName}`
  if (isNew && options.topicId !== null) {
    assert(options.topicId !== NO_UUID, 'a topic has an id')
    const content = Buffer.from(formatPartitionMetadata(options.topicId))
    withFile(ports.disk, path, { create: true }, (file) => file.write(0, [content]))
    return options.topicId
  }
  try {
    const text = ports.disk.readSmall(path).toString()
    // A crash between the creation of the file and its write leaves it empty.
    return text === '' ? null : parsePartitionMetadata(text)
  } catch (error) {
    if (error instanceof DiskError && error.code === 'ENOENT') return null
    if (!(error instanceof CheckpointError)) throw error
    ports.log.write('warn', 'checkpoint-unreadable', `Cannot parse ${path}: ${error.message}`)
    return null
  }
}
