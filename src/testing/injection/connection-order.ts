import type { ConnectionContext } from '../../network/server/handlers.ts'

/** Keeps the requests of one connection in order while a rule delays one of them. */
export class ConnectionOrder {
  private readonly connection: ConnectionContext
  private readonly responses = new Set<Promise<unknown>>()
  /** Requests that were dispatched before the connection was blocked. */
  private readonly queued: (() => void)[] = []
  private isBlocked = false

  constructor(connection: ConnectionContext) {
    this.connection = connection
  }

  /** Runs `handle` once no earlier request blocks the connection. */
  enter<Result>(handle: () => Result | Promise<Result>): Result | Promise<Result> {
    if (!this.isBlocked) return this.track(handle())
    return new Promise((resolve) => this.queued.push(() => resolve((async () => this.track(handle()))())))
  }

  /** Blocks later requests until the returned function is called. */
  block(): () => void {
    const resumeRequests = this.connection.blockRequests()
    this.isBlocked = true
    return () => {
      this.isBlocked = false
      while (!this.isBlocked && this.queued.length > 0) this.queued.shift()?.()
      resumeRequests()
    }
  }

  /** Resolves when the requests that have entered so far have their responses. */
  async earlierResponses(): Promise<void> {
    await Promise.allSettled(this.responses)
  }

  private track<Result>(response: Result | Promise<Result>): Result | Promise<Result> {
    if (response instanceof Promise) {
      const forget = (): void => void this.responses.delete(response)
      this.responses.add(response)
      response.then(forget, forget)
    }
    return response
  }
}
