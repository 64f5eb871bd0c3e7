import { setTimeout as sleep } from 'node:timers/promises'
import { addressOf } from '../../base/address.ts'
import type { Ports } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { shareDirectories } from '../brokers/directory-assignment.ts'
import { withListenerPorts } from '../listener-ports.ts'
import { exitCodes, usageProblem } from '../exit-codes.ts'
import { isLockedByOther } from '../log-directories.ts'
import { NodeRun } from '../node-run.ts'
import { clusterIdOfEnsemble } from '../parts.ts'
import { fail, failOnUncaughtErrors, handleSignals, stopNode } from '../process-lifecycle.ts'
import { LogLines } from '../system/log-lines.ts'
import { systemPorts } from '../system/ports.ts'
import { embeddedConfig, isSingleNode, type Properties, sourceName } from './embedded-config.ts'

/** The application's first IPC message, so that no secret passes through a file or a command line. Its next message stops the node. */
export interface StartRequest {
  readonly properties: Properties
  readonly clusterId: string | null
}

/** The response. The node's other messages are log events. */
export interface StartedNode {
  readonly nodeId: NodeId
  readonly pid: number
  readonly bootstrapServers: readonly string[]
  readonly httpPort: number | null
  readonly schemaRegistryUrl: string | null
}

const lockPollMs: Millis = 50
const lockWaitMsMax: Millis = 20_000

/** Runs the node of `startNode()` until the application stops it or exits. The process exits with one of `exitCodes`. */
export function runEmbedded(request: StartRequest): void {
  const log = new LogLines({ format: 'text', level: 'info', toParent: true, output: () => {} })
  failOnUncaughtErrors(log)
  start(log, request).catch((error: unknown) => fail(log, error))
}

async function start(log: LogLines, request: StartRequest): Promise<void> {
  let run: NodeRun | null = null
  const requests = handleSignals(log, () => (run === null ? process.exit(exitCodes.ok) : stopNode(log, run)))
  const onOrphaned = (): void => requests.stop('the application has exited')
  process.on('message', () => requests.stop('stop() was called')).once('disconnect', onOrphaned)
  if (!process.connected) onOrphaned()

  const ports = systemPorts(log)
  const loaded = await embeddedConfig(ports, request.properties)
  shareDirectories(ports.disk, loaded)
  await waitForDirectories(ports, loaded)
  const config = await withListenerPorts(ports.network, log, loaded)
  run = new NodeRun(log, config, sourceName, (error) => fail(log, error))
  await run.checkRuntime()
  const httpPort = await run.maybeServeHttp(false)
  const schemaRegistryUrl = await run.maybeServeSchemaRegistry()
  await format(ports, config, request)
  await run.start()
  const bootstrapServers = config.processRoles.includes('broker') ? config.advertisedListeners.slice(0, 1).map(addressOf) : []
  const started: StartedNode = { nodeId: config.nodeId, pid: process.pid, bootstrapServers, httpPort, schemaRegistryUrl }
  process.send?.(started, undefined, undefined, () => {})
}

/** A restarted application may find its previous node still shutting down. After the wait, the start reports a lock that remains. */
async function waitForDirectories({ clock, disk, log }: Ports, config: ServerConfig): Promise<void> {
  if (!isLockedByOther(disk, config)) return
  log.write('warn', 'log-directory-locked', `Another process holds a log directory. Waiting up to ${lockWaitMsMax / 1000} s for its exit.`)
  const deadline = clock.mono() + lockWaitMsMax
  while (isLockedByOther(disk, config) && clock.mono() < deadline) await sleep(lockPollMs)
}

async function format(ports: Ports, config: ServerConfig, { properties, clusterId }: StartRequest): Promise<void> {
  const forNewNode = async (): Promise<string> => {
    const proposed = clusterId ?? ports.entropy.uuid()
    if (config.zookeeper !== null) return clusterIdOfEnsemble(ports, config.zookeeper, proposed)
    if (clusterId !== null || isSingleNode(properties)) return proposed
    throw usageProblem(
      `${config.metadataLogDir} is not formatted. Pass the same clusterId option to every node; 'odradek storage random-uuid' creates one.`,
    )
  }
  const { formatEmptyDirectories } = await import('../format-at-start.ts')
  const given = clusterId === null ? null : { id: clusterId, setting: 'clusterId', isBinding: true }
  await formatEmptyDirectories(ports, config, { given, forNewNode })
}
