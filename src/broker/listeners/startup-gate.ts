import { type Handlers, wrapEach } from '../../network/server/handlers.ts'
import { postpone } from '../../network/server/postpone.ts'

/** Postpones requests that arrive during startup, so that an early client is served as soon as the broker is ready. */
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

  /** Postpones new requests again, while the broker reloads the metadata. */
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
    return wrapEach(handlers, (_api, next) => (request, context) => {
      if (this.opened) return next(request, context)
      return postpone(
        request,
        context,
        () => this.opening,
        (owned) => next(owned, context),
      )
    })
  }
}
