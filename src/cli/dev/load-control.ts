import type { LoadStatus } from '../../admin/http/dev-supervisor.ts'
import type { DemoLoad } from './demo-load.ts'
import type { EventPrinter } from './event-printer.ts'
import type { Layout } from './layout.ts'
import { demoGroup, demoTopic } from './load-settings.ts'

const beforeFirstRecord = { topic: demoTopic, group: demoGroup, acknowledged: 0, read: 0, lost: 0, longestPauseMs: 0, error: null }

/** Starts and stops runs of the demo load, one at a time, and keeps the counters of the last one. */
export class LoadControl {
  private readonly layout: Layout
  private readonly printer: EventPrinter
  private load: DemoLoad | null = null
  /** Set while the load's code is being imported. */
  private pendingStart: { isCancelled: boolean } | null = null

  constructor(layout: Layout, printer: EventPrinter) {
    this.layout = layout
    this.printer = printer
  }

  get status(): LoadStatus {
    if (this.pendingStart !== null) return { ...beforeFirstRecord, state: 'starting' }
    return this.load?.status ?? { ...beforeFirstRecord, state: 'stopped' }
  }

  /** Null if the load has never run. */
  get summary(): string | null {
    if (this.load === null) return null
    const { state, acknowledged, read, lost, longestPauseMs } = this.status
    return `demo load ${state}: ${acknowledged} records acknowledged, ${read} read, ${lost} lost; longest pause ${longestPauseMs} ms`
  }

  start(): void {
    this.printer.note(`demo load is starting on topic ${demoTopic}. Stop it with l.`)
    this.run().catch((error: unknown) => this.printer.note(`demo load failed: ${String(error)}`, 'red'))
  }

  stop(): void {
    if (this.pendingStart !== null) this.pendingStart.isCancelled = true
    this.load?.stop()
  }

  close(): void {
    this.stop()
    this.load?.close()
  }

  private async run(): Promise<void> {
    const pending = { isCancelled: false }
    this.pendingStart = pending
    let load: DemoLoad
    try {
      const { DemoLoad } = await import('./demo-load.ts')
      if (pending.isCancelled) return
      load = this.load = new DemoLoad(this.layout)
    } finally {
      this.pendingStart = null
    }
    await load.run()
    if (load.status.error !== null) this.printer.note(`demo load failed: ${load.status.error}`, 'red')
    this.printer.note(this.summary ?? '')
  }
}
