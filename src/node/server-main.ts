import { withControllerPort } from './controller-port.ts'
import { exitCodes } from './exit-codes.ts'
import { failureOf } from './failures.ts'
import { listenForStop } from './stop-requests.ts'
import { SystemClock } from './system/clock.ts'
import { type LogLines, logLinesFromEnvironment } from './system/log-lines.ts'
import { NodeRun } from './node-run.ts'
import { clusterIdOfEnsemble } from './parts.ts'
import { systemPorts } from './system/ports.ts'
import { loadServerConfig } from './server-properties.ts'

/**
 * Runs one node until it is stopped. `overrides` are `name=value` and take precedence over the file. Never returns: the process exits with
 * one of `exitCodes`.
 *
 * `StopRequests` interprets signals and the exit of a parent that receives events over IPC. An uncaught error is logged and ends the
 * process, which is safe because all acknowledged data has been written to the operating system.
 */
export async function runServer(propertiesPath: string, overrides: readonly string[]): Promise<void> {
  const log = logLinesFromEnvironment()
  process.on('uncaughtException', (error) => fail(log, error))
  process.on('unhandledRejection', (error) => fail(log, error))
  try {
    const ports = systemPorts(log)
    const config = await withControllerPort(ports.network, log, loadServerConfig(propertiesPath, overrides, log))
    const run = new NodeRun(log, config, propertiesPath, (error) => fail(log, error))
    handleSignals(log, run)
    const { zookeeper } = config
    if (zookeeper !== null) {
      const { formatEmptyDirectories } = await import('./format-at-start.ts')
      await formatEmptyDirectories(ports, config, {
        required: null,
        forNewNode: () => clusterIdOfEnsemble(ports, zookeeper, ports.entropy.uuid()),
      })
    }
    await run.start()
    log.write('info', 'node-started', `Node ${config.nodeId} started as ${config.processRoles.join(' and ')}.`, {
      nodeId: config.nodeId,
      sinceProcessStartMs: Math.round(performance.now()),
    })
  } catch (error) {
    fail(log, error)
  }
  await new Promise<never>(() => {})
}

function fail(log: LogLines, error: unknown): never {
  const { exitCode, message } = failureOf(error)
  log.write('error', exitCode === exitCodes.failed ? 'node-failed' : 'node-cannot-start', message, { exitCode })
  process.exit(exitCode)
}

function handleSignals(log: LogLines, run: NodeRun): void {
  const requests = listenForStop(new SystemClock(), 'server', {
    onStop: (why) => {
      log.write('info', 'node-stopping', `Shutting down gracefully (${why}). Send the signal again to exit immediately.`)
      void run.stop().then((orderly) => {
        if (orderly) log.write('info', 'node-stopped', 'Shutdown completed.')
        else log.write('error', 'node-stopped', 'The graceful shutdown timed out. Exiting.')
        process.exit(orderly ? exitCodes.ok : exitCodes.failed)
      })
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
}
