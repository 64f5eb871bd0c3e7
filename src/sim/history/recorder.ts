import type { Millis } from '../../base/units.ts'
import { History } from './history.ts'
import { type HistoryEvent, historyLine } from './ndjson.ts'
import type { ClientDeclaration, OperationId, OperationRequest, OperationResult, Outcome, Process, SentRecord } from './operation.ts'

/**
 * Records client operations as they happen. With `write`, each event is emitted at once as a JSON line with a newline, so a crash of the
 * recording process loses nothing. All times must come from one monotonic clock.
 */
export class HistoryRecorder {
  readonly history = new History()
  private readonly write: ((line: string) => void) | null
  private readonly observe: ((event: HistoryEvent) => void) | null

  constructor(write: ((line: string) => void) | null = null, observe: ((event: HistoryEvent) => void) | null = null) {
    this.write = write
    this.observe = observe
  }

  /** Declares the non-default settings of a process. Call before its first operation. */
  client(process: Process, declaration: Partial<ClientDeclaration>): void {
    this.history.declare(process, declaration)
    this.emit({ type: 'client', process, declaration })
  }

  invoke(process: Process, request: OperationRequest, t: Millis): OperationId {
    const id = this.history.begin(process, request, t)
    this.emit({ type: 'invoke', id, process, t, request })
    return id
  }

  /** Records sends that a transaction did not list in its invocation. Call before sending them. */
  sending(id: OperationId, sends: readonly SentRecord[]): void {
    this.history.addSends(id, sends)
    this.emit({ type: 'sends', id, sends })
  }

  ok(id: OperationId, t: Millis, result: OperationResult = {}): void {
    this.end(id, 'ok', t, result)
  }

  /** The operation did not take effect and never will. */
  fail(id: OperationId, t: Millis, error: string, result: OperationResult = {}): void {
    this.end(id, 'fail', t, result, error)
  }

  /** The outcome is unknown. */
  info(id: OperationId, t: Millis, error: string, result: OperationResult = {}): void {
    this.end(id, 'info', t, result, error)
  }

  private end(id: OperationId, outcome: Outcome, t: Millis, result: OperationResult, error?: string): void {
    this.history.end(id, outcome, t, result, error)
    this.emit({ type: outcome, id, t, result, ...(error === undefined ? {} : { error }) })
  }

  private emit(event: HistoryEvent): void {
    this.write?.(`${historyLine(event)}\n`)
    this.observe?.(event)
  }
}
