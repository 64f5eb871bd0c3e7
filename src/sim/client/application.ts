import { OdradekError } from '../../base/odradek-error.ts'
import { SimulatedProcess } from '../../base/simulated-process.ts'
import type { Millis } from '../../base/units.ts'
import { openClient } from '../../client/client.ts'
import type { Reporter } from '../../client/events.ts'
import type { ClientEvent } from '../../client/types.ts'
import { prngFor, sleep } from '../campaign/clients/client.ts'
import { checkRule } from '../violation.ts'
import { startMember, startPipeline, startReader } from './consumers.ts'
import type { ApplicationContext, ApplicationProcess } from './context.ts'
import { handlerGroup, pipelineGroup, type Role } from './options.ts'
import { runSender, runTransactor } from './producers.ts'

/** The default timeout of `close`, and time to commit and leave after it. */
const closeMsMax: Millis = 15_000
const freezeMsMax: Millis = 3_500
const restartMsMax: Millis = 500
const pollMs: Millis = 100
const consumerPrograms = { member: startMember, pipeline: startPipeline, reader: startReader }

/** Runs one program on the real client, and closes, kills, pauses and restarts its process. */
export class Application {
  readonly name: string
  readonly role: Role
  /** The name of the current process. */
  processName = ''
  /** A consumer has been ready at least once. */
  wasReady = false
  private readonly context: ApplicationContext
  private isStopped = false

  constructor(name: string, role: Role, context: ApplicationContext) {
    this.name = name
    this.role = role
    this.context = context
  }

  /** The journal's name for the group of a consumer; null for a producer. */
  get group(): string | null {
    return { sender: null, transactor: null, member: handlerGroup, pipeline: pipelineGroup, reader: this.processName }[this.role]
  }

  /** Resolves when the last client has closed. @throws Violation */
  async run(): Promise<void> {
    for (let number = 1; !this.isStopped; number += 1) await this.runProcess(`${this.name}.${number}`)
  }

  stop(): void {
    this.isStopped = true
  }

  private async runProcess(name: string): Promise<void> {
    const { context, role } = this
    const { world, eventLog, journal, options } = context
    const prng = prngFor(context.seed, name)
    const { entropy, ...machine } = world.clientPorts(this.name)
    const host = new SimulatedProcess(machine)
    this.processName = name
    const reporter: Reporter = {
      emit: (event) => this.onEvent(name, event),
      onError: (error) => eventLog.record('client', `${name} reports ${error.code}: ${error.message}`, true),
    }
    const ports = { clock: host, network: host, entropy }
    const client = await openClient(ports, { bootstrap: world.endpoints, clientId: name, reporter }).catch((error: unknown) => {
      if (!(error instanceof OdradekError)) throw error
      eventLog.record('client', `${name} cannot connect: ${error.message}`, true)
      return null
    })
    if (client === null) return sleep(world, restartMsMax)
    let isClosing = false
    const process: ApplicationProcess = {
      name,
      application: this.name,
      client,
      prng,
      get isClosing() {
        return isClosing
      },
      sleep: (ms) => new Promise((resolve) => void host.after(ms, resolve)),
      fails: () => context.phase === 'faults' && prng.chance(options.failureProbability),
    }
    let calls = Promise.resolve()
    if (role === 'sender' || role === 'transactor') calls = (role === 'sender' ? runSender : runTransactor)(process, context)
    else
      consumerPrograms[role](process, context).ready.then(
        () => (this.wasReady = true),
        (error: unknown) => checkRule(process.isClosing, 'CL-8', () => `the consumer of ${name} cannot start: ${String(error)}`),
      )

    for (;;) {
      await sleep(world, pollMs)
      if (this.isStopped) break
      if (context.phase !== 'faults' || !prng.chance(pollMs / options.uptimeMs)) continue
      const disruption = prng.pick(options.disruptions)
      eventLog.record('fault', `${name}: ${disruption}`)
      journal.count(`application ${disruption === 'crash' ? 'crashes' : `${disruption}s`}`)
      if (disruption === 'close') break
      if (disruption === 'crash') {
        host.kill()
        return sleep(world, prng.below(restartMsMax))
      }
      host.freeze()
      await sleep(world, prng.below(freezeMsMax))
      host.thaw()
    }

    isClosing = true
    let waitsFor = 'close()'
    const limit = world.clock.after(closeMsMax, () =>
      checkRule(false, 'CL-8', () => `${name} still waits for ${waitsFor}, ${closeMsMax} ms after it began to close`),
    )
    await client.close()
    waitsFor = 'a call to settle'
    await calls
    limit.cancel()
    eventLog.record('client', `${name} has closed`, true)
    host.kill()
  }

  private onEvent(process: string, event: ClientEvent): void {
    const { journal, eventLog } = this.context
    const { group } = this
    const text = JSON.stringify(event, (_key, value: unknown) => (value instanceof Error ? value.message : value))
    eventLog.record('client', `${process}: ${text}`, true)
    if (event.type === 'lost') journal.count('lost assignments')
    if (event.type === 'dead-letter') journal.count('dead letters')
    if (event.type === 'dead-letter' && group === handlerGroup)
      journal.steps.push({ type: 'dead-letter', group, process, partition: event.partition, offset: event.offset })
    if (event.type === 'position-reset' || event.type === 'cluster-changed') journal.falseAlarms.push(`${process}: ${text}`)
  }
}
