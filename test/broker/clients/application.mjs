// Runs the application of one client library, and records its reports. An application has up to four roles, each with its own clients:
//   keyed, keyless   producers that write `callSize` records to the topic `produced` in each call, and do not repeat a rejected call
//   consumer         a member of `group` that reads the topic `input`
//   transactions     a member of `copyGroup` that copies `input` to `copied`, with its offsets in the transaction; after an error, it
//                    replaces its consumer and its producer, unless the library runs this loop itself
// The program's argument is a Plan as JSON. It prints "ROLE ok VALUE…" for records that were acknowledged, read or committed,
// "ROLE error MESSAGE" for a rejected call, and "ROLE stopped MESSAGE" if a role ends.
// A value is "STREAM:SEQUENCE". The stream is the producer's role, or the partition of `input`.
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { javaProgram, streamsProgram } from '../../rig/java.mjs'
import { franzBinary, nodeClientProgram, pythonProgram } from '../../rig/peers.mjs'
import { spawnBound } from '../../rig/processes.mjs'

/**
 * @typedef {{
 *   bootstrap: string, input: string, produced: string, copied: string, group: string, copyGroup: string, transactionalId: string,
 *   callSize: number, intervalMs: number, stateDir: string, roles?: string[],
 * }} Plan
 */

export const producerRoles = ['keyed', 'keyless']
const allRoles = [...producerRoles, 'consumer', 'transactions']
const script = (name) => join(import.meta.dirname, 'node', `${name}.mjs`)

/** `needs` names tools of rig/peers.mjs. `dropsRecords`: the client itself loses records when a leader moves, with Kafka too. */
export const clients = {
  odradek: { title: 'odradek/client', needs: [], program: () => [process.execPath, script('odradek')] },
  'confluent-js': {
    title: '@confluentinc/kafka-javascript',
    needs: ['nodeClients'],
    program: () => nodeClientProgram(script('confluent')),
  },
  kafkajs: { title: 'kafkajs', dropsRecords: true, needs: [], program: () => [process.execPath, script('kafkajs')] },
  'kafkajs-safe': { title: 'kafkajs with `safeProducer`', needs: [], program: () => [process.execPath, script('kafkajs'), '--safe'] },
  platformatic: { title: '@platformatic/kafka', needs: [], program: () => [process.execPath, script('platformatic')] },
  java: { title: 'Java', needs: ['java'], program: () => javaProgram('odradek.peer.FailoverApplication') },
  streams: {
    title: 'Kafka Streams',
    needs: ['java', 'streams'],
    roles: ['transactions'],
    program: () => streamsProgram('odradek.streams.Copy'),
  },
  'confluent-python': { title: 'confluent-kafka', needs: ['python'], program: () => pythonProgram('failover.py', 'confluent-kafka') },
  'kafka-python': { title: 'kafka-python', needs: ['python'], program: () => pythonProgram('failover.py', 'kafka-python') },
  'franz-go': { title: 'franz-go', needs: ['franz'], program: () => [franzBinary(), 'failover'] },
  kcat: { title: 'kcat', needs: ['kcat'], roles: [...producerRoles, 'consumer'], program: () => [process.execPath, script('kcat')] },
}

/** The records that one role has processed. */
export class Progress {
  /** @type {string[]} */
  values = []
  /** @type {Map<string, number>} the highest sequence of each stream */
  positions = new Map()
  errors = 0
  lastError = ''
  isStopped = false
  /** @type {number[]} when a stream advanced */
  times = []

  /** @param {readonly string[]} values */
  record(values) {
    for (const value of values) {
      const [stream, sequence] = value.split(':')
      if (!this.hasReached(value)) {
        this.positions.set(stream, Number(sequence))
        this.times.push(performance.now())
      }
      this.values.push(value)
    }
  }

  /** Whether the role has processed this value or a later one of its stream. @param {string} value */
  hasReached(value) {
    const [stream, sequence] = value.split(':')
    return (this.positions.get(stream) ?? -1) >= Number(sequence)
  }

  /** The value that is `count` records ahead in a stream. @param {string} stream @param {number} count */
  ahead(stream, count) {
    return `${stream}:${(this.positions.get(stream) ?? -1) + count}`
  }
}

export class Application {
  /** @param {string} client @param {string[]} program @param {Plan} plan @param {string} logDir */
  constructor(client, program, plan, logDir) {
    this.client = client
    this.plan = plan
    /** @type {Map<string, Progress>} */
    this.roles = new Map((plan.roles ?? clients[client].roles ?? allRoles).map((role) => [role, new Progress()]))
    this.log = createWriteStream(join(logDir, `${client}.log`))
    this.child = spawnBound([...program, JSON.stringify(plan)], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.child.stderr.pipe(this.log, { end: false })
    this.lines = createInterface({ input: this.child.stdout }).on('line', (line) => this.onLine(line))
    this.child.once('close', () => {
      this.log.end()
      if (!this.child.killed) for (const progress of this.roles.values()) progress.isStopped = true
    })
  }

  /** @param {string} line */
  onLine(line) {
    const [role, event, ...values] = line.split(' ')
    const progress = this.roles.get(role)
    if (event !== 'ok') this.log.write(`${new Date().toISOString()} ${line}\n`)
    if (progress === undefined) return
    if (event === 'ok') progress.record(values)
    else progress.lastError = values.join(' ')
    if (event === 'error') progress.errors += 1
    if (event === 'stopped') progress.isStopped = true
  }

  /** Later reports are ignored, because the last line may be incomplete. */
  stop() {
    this.lines.removeAllListeners('line')
    this.child.kill('SIGKILL')
  }
}
