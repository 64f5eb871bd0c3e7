import type { Log, Ports } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import type { Millis } from '../base/units.ts'
import type { QuorumLeader } from '../metadata/quorum/metadata-quorum.ts'
import { apiVersionsHandler } from '../network/server/api-versions.ts'
import { type Handlers, type HandlerTable, handlerTable } from '../network/server/handlers.ts'
import { type Server, serve } from '../network/server/serve.ts'
import { hasSettled, ManualClock } from './manual-clock.ts'
import { MemoryDisk } from './memory-disk.ts'
import { MemoryNetwork } from './memory-network.ts'

export const fakeControllerHost = '127.0.0.1'

/** The handler table of a controller listener. It responds to ApiVersions, unless `handlers` does. */
export function controllerTable(handlers: Handlers): HandlerTable {
  const apiVersions = apiVersionsHandler(
    'controller',
    () => table,
    () => ({}),
  )
  const table: HandlerTable = handlerTable({ apiVersions, ...handlers })
  return table
}

/** Scripted controller listeners, and the quorum leader that the code under test sees. */
export class FakeControllers {
  readonly clock = new ManualClock()
  readonly network = new MemoryNetwork(this.clock, { latencyMs: 1 })
  readonly ports: Ports
  readonly lines: string[] = []
  leader: QuorumLeader = { id: -1, epoch: 0, endpoint: null }

  constructor(seed = 1) {
    const prng = new Prng(seed)
    const log: Log = { write: (level, event, message) => void this.lines.push(`${level} ${event}: ${message}`) }
    const entropy = { uint32: () => prng.uint32(), uuid: () => prng.uuid() }
    this.ports = { clock: this.clock, network: this.network, disk: new MemoryDisk(), entropy, log }
  }

  listen(port: number, handlers: Handlers): Promise<Server> {
    return serve(
      this.ports,
      { host: fakeControllerHost, port, listenerName: 'CONTROLLER', listenerKind: 'controller' },
      controllerTable(handlers),
    )
  }

  setLeader(port: number): void {
    this.leader = { id: port, epoch: this.leader.epoch + 1, endpoint: { host: fakeControllerHost, port } }
  }

  clearLeader(): void {
    this.leader = { id: -1, epoch: this.leader.epoch + 1, endpoint: null }
  }

  /** Advances time until `work` settles. */
  async run<T>(work: Promise<T>, limitMs: Millis = 20_000): Promise<T> {
    await this.clock.until(hasSettled(work), limitMs, () => this.lines.join('\n'))
    return work
  }
}
