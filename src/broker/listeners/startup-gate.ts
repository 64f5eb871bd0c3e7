import type { ApiName } from '../../protocol/apis.ts'
import type { Handler, Handlers } from '../../network/server/handlers.ts'

/** Holds requests that arrive during startup, so that an early client is served as soon as the broker is ready. */
export class StartupGate {
  private opened = false
  private release: () => void = () => {}
  private opening = this.createOpening()

  get isOpen(): boolean {
    return this.opened
  }

  /** Null if the gate is open. */
  whenOpen(): Promise<void> | null {
    return this.opened ? null : this.opening
  }

  open(): void {
    this.opened = true
    this.release()
  }

  /** Holds new requests again, while the broker reloads the metadata. */
  close(): void {
    if (!this.opened) return
    this.opened = false
    this.opening = this.createOpening()
  }

  private createOpening(): Promise<void> {
    return new Promise((resolve) => {
      this.release = resolve
    })
  }

  guard(handlers: Handlers): Handlers {
    return Object.fromEntries(
      Object.entries(handlers).map(([name, handler]) => [name, this.guardOne(name as ApiName, handler as Handler<ApiName>)]),
    ) as Handlers
  }

  /**
   * Produce requests are pipelined, so a waiting one must hold its connection explicitly. Otherwise a later request could overtake a
   * produce that takes several time slices once the gate opens.
   */
  private guardOne(name: ApiName, handler: Handler<ApiName>): Handler<ApiName> {
    return (request, context) => {
      if (this.opened) return handler(request, context)
      const releaseRequests = name === 'produce' ? context.connection.holdRequests() : () => {}
      return this.opening.then(() => {
        try {
          return handler(request, context)
        } finally {
          releaseRequests()
        }
      })
    }
  }
}
