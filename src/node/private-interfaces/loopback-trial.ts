import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Millis } from '../../base/units.ts'
import type { SocketReader } from '../system/socket-reader.ts'

/** A trial takes a few milliseconds. Its time limit counts ticks, so that a pause of the process uses only one. */
const tickMs: Millis = 100
const ticksMax = 50
const message = 'odradek'
export const trialBufferBytes = 64

export interface SocketPair {
  readonly client: Socket
  /** Paused, as a listener's sockets are. */
  readonly accepted: Socket
  /** Destroys a further socket when the trial ends. */
  readonly own: <T extends Socket>(socket: T) => T
}

/**
 * Runs a trial on a new connection. It fails if it returns false, throws or does not end. Null if the system refuses the connection, which
 * says nothing about Node.
 */
export async function passesOnLoopback(trial: (pair: SocketPair) => Promise<boolean | null>): Promise<boolean | null> {
  using resources = new DisposableStack()
  const own = <T extends Socket>(socket: T): T => resources.adopt(socket.on('error', ignore), (it) => it.destroy())
  const timedOut = Promise.withResolvers<null>()
  let ticks = 0
  const onTick = (): void => {
    ticks += 1
    if (ticks === ticksMax) timedOut.resolve(null)
  }
  resources.adopt(setInterval(onTick, tickMs), clearInterval)
  const server = resources.adopt(createServer({ pauseOnConnect: true }).on('error', ignore), (it) => it.close())

  const open = async (): Promise<SocketPair> => {
    await once(server.listen({ host: '127.0.0.1', port: 0, exclusive: true }), 'listening')
    const client = own(connect((server.address() as AddressInfo).port, '127.0.0.1'))
    const [[accepted]] = await Promise.all([once(server, 'connection') as Promise<[Socket]>, once(client, 'connect')])
    return { client, accepted: own(accepted), own }
  }
  const pair = await Promise.race([open().catch(() => null), timedOut.promise])
  return pair === null ? null : await Promise.race([trial(pair).catch(() => false), timedOut.promise.then(() => false)])
}

/** Whether a message of `client` reaches the receiver of `socket` unchanged. */
export async function deliversToReader(client: Socket, socket: Socket, reader: SocketReader): Promise<boolean> {
  const received = Promise.withResolvers<string>()
  reader.start(socket, { onData: (bytes) => received.resolve(bytes.toString('utf8')) })
  client.write(message)
  return (await received.promise) === message
}

/** Whether a message that `write` sends reaches `client` unchanged. */
export async function deliversToClient(client: Socket, write: (text: string) => unknown): Promise<boolean> {
  write(message)
  const [bytes] = (await once(client, 'data')) as [Buffer]
  return bytes.toString() === message
}

function ignore(): void {}
