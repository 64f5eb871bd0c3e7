import type { Millis } from '../base/units.ts'
import type { DevRequest, DevResponse, DevSupervisor, FromSupervisor, ToSupervisor } from '../admin/http/dev-supervisor.ts'

/** The supervisor responds from memory, unless it is suspended (Ctrl-Z). */
const responseTimeoutMs: Millis = 5_000

/** Whether `odradek dev` started this process: the variable has no effect without the IPC channel that only a parent can open. */
export function isDevNode(): boolean {
  return process.env['ODRADEK_SUPERVISOR'] === 'dev' && process.connected
}

export function maybeConnectToSupervisor(): DevSupervisor | null {
  return isDevNode() ? new SupervisorChannel() : null
}

/** A node's end of the IPC channel to `odradek dev`. */
class SupervisorChannel implements DevSupervisor {
  origins: readonly string[] = []
  private readonly pending = new Map<number, (response: DevResponse | null) => void>()
  private nextRequestId = 0
  private isBehind = false

  constructor() {
    process.on('message', (message: FromSupervisor) => {
      if ('origins' in message) this.origins = message.origins
      else this.pending.get(message.requestId)?.(message.response)
    })
  }

  request(request: DevRequest): Promise<DevResponse | null> {
    return new Promise((resolve) => {
      // While the supervisor is not reading, further requests would grow the IPC queue without bound.
      if (process.send === undefined || !process.connected || this.isBehind) return resolve(null)
      const requestId = this.nextRequestId++
      const finish = (response: DevResponse | null): void => {
        clearTimeout(timer)
        this.pending.delete(requestId)
        resolve(response)
      }
      const timer = setTimeout(finish, responseTimeoutMs, null)
      this.pending.set(requestId, finish)
      const message: ToSupervisor = { requestId, request }
      this.isBehind = !process.send(message, undefined, undefined, () => (this.isBehind = false))
    })
  }
}
