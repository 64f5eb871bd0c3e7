import { DiskError, type Ports } from '../../base/ports.ts'
import { NO_OFFSET, type Offset } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { writeSmall } from '../../log/small-file.ts'

const fileName = '.odradek_registered'

/**
 * Holds the epoch of a registration that the broker has not acted on yet, in one log directory.
 *
 * A broker epoch beyond the stored position normally shows that Kafka or an older release has acted on later metadata. A broker that stops
 * between its registration and the opening of its replicas leaves such an epoch too, and this marker distinguishes the two. It needs no
 * fsync: without it, the next start sets the logs of deleted topics aside. The position file has no space for it, because its readers
 * reject any other content.
 */
export class RegistrationMarker {
  private readonly ports: Pick<Ports, 'disk' | 'log'>
  private readonly directory: LogDirectory
  private readonly path: string
  /** The epoch that this process has written, until it removes the file. */
  private writtenEpoch: Offset | null = null

  constructor(ports: Pick<Ports, 'disk' | 'log'>, directory: LogDirectory) {
    this.ports = ports
    this.directory = directory
    this.path = `${directory.path}/${fileName}`
  }

  /** NO_OFFSET if the file is missing or torn. */
  read(): Offset {
    const text = this.directory.readSmall(fileName)?.toString() ?? ''
    return /^\d{1,16}\n$/.test(text) ? Number(text) : NO_OFFSET
  }

  write(brokerEpoch: Offset): void {
    this.writtenEpoch = brokerEpoch
    this.change(() => writeSmall(this.ports.disk, this.path, `${brokerEpoch}\n`))
  }

  /** Removes the marker once the broker acts on its registration, also if the position could not be written. */
  onActedOn(offset: Offset): void {
    if (this.writtenEpoch === null || offset < this.writtenEpoch) return
    this.writtenEpoch = null
    this.change(() => this.ports.disk.remove(this.path))
  }

  /** Does nothing if the directory is offline. */
  private change(operation: () => void): void {
    if (this.directory.failure !== null) return
    try {
      this.ports.disk.descriptors.waitingIfShort(operation)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.ports.log.write('warn', 'running-mark-unwritten', `Cannot write ${this.path}: ${error.message}`)
    }
  }
}
