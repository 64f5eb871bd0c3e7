// The supervising process of `odradek server --brokers N`. It opens no listener and writes no data.
import { type ChildProcess, spawn } from 'node:child_process'
import type { Clock, Log } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { exitCodes } from '../exit-codes.ts'
import { childVariable, entryVariable, restartsVariable, startedMessage, type StopMessage } from './child.ts'
import { brokerIdAt, brokerIdsOf, checkLayout, entryAt } from './layout.ts'
import { type BrokerProcess, type ProcessListener, Supervisor } from './supervisor.ts'
import { withServerPool } from '../system/thread-pool.ts'

/** These describe the parent of this process, and not of a broker's. */
const uninherited = { ODRADEK_EVENTS: undefined, ODRADEK_SUPERVISOR: undefined, npm_lifecycle_script: undefined }

/** The operator's own flag wins: in `execArgv` because it comes later. */
function heapFlags({ memory }: ServerConfig): string[] {
  if (!memory.isLimited || /semi.space/.test(process.env['NODE_OPTIONS'] ?? '')) return []
  return [`--max-semi-space-size=${Math.floor(memory.semiSpaceBytes / 2 ** 20)}`]
}

/** Runs this process's command line once for each broker, and exits when the last one has stopped. @throws StartProblem */
export function superviseBrokers(clock: Clock, log: Log, config: ServerConfig): Supervisor {
  checkLayout(config)
  const running = new Set<ChildProcess>()
  // A second signal or a bug ends this process at once. After SIGKILL, the brokers notice the closed channel and shut down.
  process.on('exit', () => running.forEach((it) => it.kill('SIGKILL')))
  // The clock's timers do not keep the process alive while all brokers wait for a restart.
  setInterval(() => {}, 60_000)

  const spawnCounts: number[] = []
  const spawnBroker = (index: number, listener: ProcessListener): BrokerProcess => {
    const nodeId = brokerIdAt(config, index)
    const restarts = spawnCounts[index] ?? 0
    spawnCounts[index] = restarts + 1
    const child = spawn(process.execPath, [...heapFlags(config), ...process.execArgv, ...process.argv.slice(1)], {
      env: {
        ...withServerPool(process.env),
        ...uninherited,
        [childVariable]: `${index}:${nodeId}`,
        [restartsVariable]: String(restarts),
        [entryVariable]: entryAt(config, index),
      },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // In its own process group, a broker does not get the terminal's Ctrl-C out of order.
      detached: process.platform !== 'win32',
    })
    running.add(child)
    const onExit = (status: number | string): void => {
      if (running.delete(child)) listener.onExit(status)
    }
    child.on('message', (message) => message === startedMessage && running.has(child) && listener.onStarted())
    child.on('exit', (code, signal) => onExit(code ?? signal ?? exitCodes.failed))
    child.on('error', (error) => child.pid === undefined && onExit(error.message))
    const { pid } = child
    if (pid !== undefined) log.write('info', 'broker-spawned', `Starting broker ${nodeId} as process ${pid}.`, { nodeId, pid })
    return {
      stop: (reason) => {
        if (child.connected) child.send({ stop: reason } satisfies StopMessage, () => {})
      },
    }
  }
  const onDone = (exitCode: number): void => {
    log.write(
      exitCode === exitCodes.ok ? 'info' : 'error',
      'brokers-stopped',
      `All brokers have exited. Exiting with status ${exitCode}.`,
      {
        exitCode,
      },
    )
    process.exit(exitCode)
  }
  const supervisor = new Supervisor({ clock, log, spawn: spawnBroker, onDone }, brokerIdsOf(config), config.serverBrokers.isPerDirectory)
  supervisor.start()
  return supervisor
}
