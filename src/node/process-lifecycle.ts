// Ends a node's process: on a failure, a signal or a request.
import { exitCodes } from './exit-codes.ts'
import { failureOf } from './failures.ts'
import type { NodeRun } from './node-run.ts'
import { listenForStop, type StopRequests } from './stop-requests.ts'
import { SystemClock } from './system/clock.ts'
import type { LogLines } from './system/log-lines.ts'

export function failOnUncaughtErrors(log: LogLines): void {
  process.on('uncaughtException', (error) => fail(log, error))
  process.on('unhandledRejection', (error) => fail(log, error))
}

export function fail(log: LogLines, error: unknown): never {
  const { exitCode, message } = failureOf(error)
  log.write('error', exitCode === exitCodes.failed ? 'node-failed' : 'node-cannot-start', message, { exitCode })
  process.exit(exitCode)
}

export function stopNode(log: LogLines, run: NodeRun): void {
  void run.stop().then((orderly) => {
    if (orderly) log.write('info', 'node-stopped', 'Shutdown completed.')
    else log.write('error', 'node-stopped', 'The graceful shutdown timed out without progress. Exiting.')
    process.exit(orderly ? exitCodes.ok : exitCodes.failed)
  })
}

export function handleSignals(log: LogLines, stop: (reason: string) => void): StopRequests {
  const requests = listenForStop(new SystemClock(), 'server', {
    onStop: (why) => {
      log.write('info', 'node-stopping', `Shutting down gracefully (${why}). Send the signal again to exit immediately.`)
      stop(why)
    },
    onForce: (why) => {
      log.write('warn', 'node-stopped', `Exiting immediately (${why}).`)
      process.exit(exitCodes.failed)
    },
    onHangupIgnored: () =>
      log.write('info', 'hangup-ignored', 'Ignoring SIGHUP: not attached to a terminal. Send SIGTERM to stop this node.'),
  })
  if (process.env['ODRADEK_EVENTS'] === 'ipc' && process.connected)
    process.once('disconnect', () => requests.stop('the parent process has exited'))
  return requests
}
