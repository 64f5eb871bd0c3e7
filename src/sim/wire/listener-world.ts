import { copyBytes } from '../../base/borrowed.ts'
import type { Connection, ConnectionBudget, LogLevel } from '../../base/ports.ts'
import { apis } from '../../protocol/apis.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { writeRequest } from '../../protocol/frames.ts'
import { ManualClock } from '../manual-clock.ts'
import { MemoryNetwork, type MemoryNetworkOptions } from '../memory-network.ts'
import { apiVersionsHandler } from '../../network/server/api-versions.ts'
import { type Handlers, handlerTable, type HandlerTable } from '../../network/server/handlers.ts'
import { serve, type ServeOptions } from '../../network/server/serve.ts'

interface Line {
  readonly level: LogLevel
  readonly event: string
  readonly message: string
}

/** A listener and its clients on an in-memory network, for the tests of `server`. */
export class World {
  readonly clock = new ManualClock()
  readonly network: MemoryNetwork
  readonly lines: Line[] = []

  constructor(options: MemoryNetworkOptions = {}) {
    this.network = new MemoryNetwork(this.clock, options)
  }

  readonly log = { write: (level: LogLevel, event: string, message: string) => void this.lines.push({ level, event, message }) }

  async serve(handlers: Handlers, options: Partial<ServeOptions> = {}, connectionBudget?: ConnectionBudget) {
    const table: HandlerTable = handlerTable({
      apiVersions: apiVersionsHandler(
        options.listenerKind ?? 'broker',
        () => table,
        () => ({}),
      ),
      ...handlers,
    })
    return serve(
      { clock: this.clock, network: this.network, log: this.log, ...(connectionBudget === undefined ? {} : { connectionBudget }) },
      { host: 'b', port: 9092, listenerName: 'PLAINTEXT', listenerKind: 'broker', ...options },
      table,
    )
  }

  async client(port = 9092): Promise<TestClient> {
    const dialled = this.network.dial('b', port, { timeoutMs: 1000 })
    await this.clock.settle()
    return new TestClient(await dialled)
  }

  events(): string[] {
    return this.lines.map((line) => line.event)
  }
}

export class TestClient {
  readonly frames: Buffer[] = []
  closed: string | null | undefined
  readonly connection: Connection
  private readonly assembler = new FrameAssembler(1 << 30)

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      onData: (bytes) => {
        this.assembler.push(bytes)
        for (let frame = this.assembler.next(); frame !== null; frame = this.assembler.next()) this.frames.push(copyBytes(frame))
        this.assembler.copyUnread()
      },
      onDrain: () => {},
      onClose: (code) => (this.closed = code),
    })
  }

  ids(): number[] {
    return this.frames.map((frame) => frame.readInt32BE(0))
  }

  listOffsets(correlationId: number): void {
    this.connection.write(listOffsets(correlationId))
  }
}

export const listOffsets = (correlationId: number) => writeRequest(apis.listOffsets, 7, correlationId, 'c', { replicaId: -1, topics: [] })
export const produce = (correlationId: number, bytes: number) =>
  writeRequest(apis.produce, 9, correlationId, 'c', {
    acks: -1,
    timeoutMs: 1000,
    topicData: [{ name: 't', partitionData: [{ index: 0, records: Buffer.alloc(bytes, 1) }] }],
  })

export function deferred<T>() {
  const resolvers: ((value: T) => void)[] = []
  return { resolvers, next: () => new Promise<T>((resolve) => void resolvers.push(resolve)) }
}
