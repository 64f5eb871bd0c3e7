// The entry point of the helper process, which holds copies of a hung broker's sockets (decision 0073). It never reads from a connection
// or writes to one, so the broker finds every stream intact or ended when it resumes.
import { createWriteStream } from 'node:fs'
import { createServer, Socket } from 'node:net'
import { sleep } from '../../base/time-slices.ts'
import { type Millis, NO_OFFSET } from '../../base/units.ts'
import { PeerProbe } from '../../broker/fitness/peer-probe.ts'
import { withDialer } from '../../network/client/dialer.ts'
import type { PeerPorts } from '../../network/client/peer.ts'
import type { BlockedCall } from '../system/blocked-call.ts'
import { SystemClock } from '../system/clock.ts'
import { SystemEntropy } from '../system/entropy.ts'
import { systemHttp } from '../system/http.ts'
import { logLinesFromEnvironment } from '../system/log-lines.ts'
import { SystemNetwork } from '../system/network.ts'
import { HangReporter } from './hang-reporter.ts'
import { identityOf } from './listener-sockets.ts'
import { helperOutputFd, type HelperStart } from './messages.ts'

const pollMs: Millis = 25
const startTimeoutMs: Millis = 10_000
const ignore = (): void => {}

// A blocked output may be the cause of the hang. The stream writes asynchronously, and blocks only one thread of the pool.
const output = createWriteStream('', { fd: helperOutputFd }).on('error', ignore)
const log = logLinesFromEnvironment('info', undefined, (text) => void output.write(text))

async function run(start: HelperStart): Promise<void> {
  const network = new SystemNetwork({ write: ignore })
  const ports = withDialer({ clock: new SystemClock(), entropy: new SystemEntropy(), http: systemHttp, network }, start.security)
  const reporter = new HangReporter(ports, log, start)
  process.on('message', (call: BlockedCall) => reporter.onBlocked(call))
  await waitUntilFenced(ports, start)
  // The node may have reused a descriptor between listing it and starting this process.
  const sockets = start.sockets.filter(({ fd, identity }) => identityOf(fd) === identity)
  for (const { fd, isListening } of sockets) {
    if (isListening) resetNewConnections(fd, start.backlog)
    else new Socket({ fd, readable: false, writable: true }).on('error', ignore).end()
  }
  process.send?.('ended')
  log.write(
    'warn',
    'broker-hung',
    `The event loop of broker ${start.nodeId} hangs, and the broker is fenced. Ending its connections until it resumes, so that clients move to other brokers. Check its disks and CPU, and restart it if it does not resume.`,
    { nodeId: start.nodeId },
  )
}

/** Until another broker shows this one as fenced, clients would only be sent back here. While all brokers stall together, none responds. */
async function waitUntilFenced(ports: PeerPorts, start: HelperStart): Promise<void> {
  const probes = start.peers.map((peer) => new PeerProbe(ports, start, peer))
  while (probes.every((probe) => probe.fencedAtOffset === null)) {
    for (const probe of probes) void probe.maybeSend(NO_OFFSET)
    await sleep(ports.clock, pollMs)
  }
  for (const probe of probes) probe.close()
}

/** Listening again sets the backlog of the shared socket, so it has to be the broker's. */
function resetNewConnections(fd: number, backlog: number): void {
  createServer({ pauseOnConnect: true }, (socket) => socket.on('error', ignore).resetAndDestroy())
    .on('error', ignore)
    .listen({ fd }, backlog)
}

// The node has exited, and its successor needs the ports. `process.exit` would wait for a blocked write or name lookup.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
if (process.connected) {
  // The spawn's own pipe may have taken the number of a socket that was just closed. The watchdog thread then waits until this process ends.
  const timer = setTimeout(() => process.kill(process.pid, 'SIGKILL'), startTimeoutMs)
  process.once('message', (start: HelperStart) => {
    clearTimeout(timer)
    void run(start)
  })
}
