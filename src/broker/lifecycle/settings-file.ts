import { DiskError, type Ports } from '../../base/ports.ts'
import { type Millis, NEVER } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { verifiedLine, withChecksum } from '../../log/remote/claims.ts'
import { formatPosition, type TimelinePosition, parsePosition } from '../../metadata/timeline.ts'
import { parseStruct } from '../../protocol/json-struct.ts'
import { type SavedSettings, savedSettingsFields } from '../../protocol/messages/restore-settings.ts'
import { RepeatingTask, type TaskPorts } from '../scheduling/repeating-task.ts'

export const settingsFileName = '.odradek_settings'
const retryMs: Millis = 5_000

export interface SettingsCopy {
  readonly position: TimelinePosition
  /** `SavedSettings` as JSON. */
  readonly text: string
}

export function parseSavedSettings(text: string): SavedSettings | null {
  return parseStruct(savedSettingsFields, text) as SavedSettings | null
}

/** The copy of the settings in one log directory. Each file has its own task, so a hung disk does not delay the others. */
export class SettingsFile {
  private readonly ports: Pick<Ports, 'disk' | 'log'>
  private readonly directory: LogDirectory
  private readonly path: string
  private readonly task: RepeatingTask
  private stored: SettingsCopy | null = null
  private wanted: SettingsCopy | null = null
  private writing: Promise<Millis> | null = null
  private hasFailed = false

  constructor(ports: Pick<Ports, 'disk' | 'log'> & TaskPorts, directory: LogDirectory) {
    this.ports = ports
    this.directory = directory
    this.path = `${directory.path}/${settingsFileName}`
    this.task = new RepeatingTask(ports, `Writing ${this.path}`, () => (this.writing = this.replace()))
  }

  /** Null if the file is missing or unreadable. */
  read(): SettingsCopy | null {
    const { disk, log } = this.ports
    try {
      if (this.directory.failure !== null || !disk.exists(this.path)) return null
      const line = verifiedLine(disk.descriptors.waitingIfShort(() => disk.readSmall(this.path)))
      const start = line.indexOf(' {')
      const position = parsePosition(line.slice(0, start))
      if (position !== null) return (this.stored = { position, text: line.slice(start + 1) })
      log.write('warn', 'settings-copy-failed', `${this.path} is corrupt, and will be written again`)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      log.write('warn', 'settings-copy-failed', `Failed to read ${this.path}: ${error.message}`)
    }
    return null
  }

  /** Writes in the background, and retries after a failure. */
  write(copy: SettingsCopy): void {
    this.wanted = copy
    if (copy !== this.stored && !this.hasFailed) this.task.wake()
  }

  async close(): Promise<void> {
    this.task.stop()
    await this.writing
    await this.replace()
  }

  private async replace(): Promise<Millis> {
    const { wanted, ports } = this
    if (wanted === null || wanted === this.stored || this.directory.failure !== null) return NEVER
    try {
      await ports.disk.replaceSmall(this.path, withChecksum(`${formatPosition(wanted.position)} ${wanted.text}`))
      this.stored = wanted
      this.hasFailed = false
      return this.wanted === wanted ? NEVER : 0
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (!this.hasFailed)
        ports.log.write('warn', 'settings-copy-failed', `Failed to write ${this.path}; retries continue: ${error.message}`)
      this.hasFailed = true
      return retryMs
    }
  }
}
