// Group members in separate Java processes (test/rig/java/…/GroupWorkload.java), which tests close, kill and pause while they consume and
// commit. Their events go to a `WorkloadHistory`.
import { createInterface } from 'node:readline'
import { classArchiveFlags, log4j, javaClassPath, shortLivedJvm } from '../../rig/peers.mjs'
import { spawnBound, until } from '../../rig/processes.mjs'

/** Microseconds of the system's monotonic clock, which Java's System.nanoTime also uses. */
export const nowMicros = () => Number(process.hrtime.bigint() / 1000n)

/** Broker settings with short timeouts, so that sessions expire and groups rebalance within a test. */
export const fastBrokerProperties = {
  'group.initial.rebalance.delay.ms': 200,
  'group.min.session.timeout.ms': 1000,
  'group.consumer.min.session.timeout.ms': 1000,
  'group.consumer.min.heartbeat.interval.ms': 100,
  'group.consumer.session.timeout.ms': 3000,
  'group.consumer.heartbeat.interval.ms': 300,
}

/**
 * Consumer settings by protocol, with 3 s sessions as in `fastBrokerProperties`.
 * @type {Record<'classic' | 'consumer', Record<string, string>>}
 */
export const protocols = {
  classic: {
    'group.protocol': 'classic',
    'session.timeout.ms': '3000',
    'heartbeat.interval.ms': '300',
    'max.poll.interval.ms': '10000',
    'partition.assignment.strategy': 'org.apache.kafka.clients.consumer.CooperativeStickyAssignor',
  },
  consumer: { 'group.protocol': 'consumer', 'max.poll.interval.ms': '10000' },
}

/**
 * Waits for a condition on the history, and fails as soon as a member reports a problem. The error has the state at the time of the failure.
 * @param {import('./workload-history.mjs').WorkloadHistory} history @param {string} what @param {() => boolean} holds
 * @param {number} timeoutMs
 */
export async function untilHistory(history, what, holds, timeoutMs) {
  try {
    await until(what, () => history.problems.length > 0 || holds(), { timeoutMs })
  } catch (error) {
    throw new Error(`${/** @type {Error} */ (error).message}; ${history.describeOwners()}`, { cause: error })
  }
  if (history.problems.length > 0)
    throw new Error(`${history.problems.join('; ')} while waiting until: ${what}; ${history.describeOwners()}`)
}

const jvmStartMs = 120_000
const jvm = ['java', '-Xmx96m', ...shortLivedJvm, ...classArchiveFlags]

/** A Java process with any number of members. */
export class MemberProcess {
  /** @param {import('./workload-history.mjs').WorkloadHistory} history */
  constructor(history) {
    this.history = history
    const argv = [...jvm, `-Dlog4j2.configurationFile=${log4j('log4j2.yaml')}`, '-cp', javaClassPath(), 'odradek.peer.GroupWorkload']
    this.child = spawnBound(argv, { stdio: ['pipe', 'pipe', 'pipe'] })
    /** @type {string[]} */
    this.names = []
    this.stderr = ''
    const { stdin, stdout, stderr } = this.child
    if (stdin === null || stdout === null || stderr === null) throw new Error('the child process has no stdio pipes')
    this.stdin = stdin
    stdin.on('error', () => {})
    stderr.on('data', (chunk) => {
      this.stderr = (this.stderr + String(chunk)).slice(-20_000)
    })
    createInterface({ input: stdout }).on('line', (line) => {
      // The last line of a killed process may be incomplete
      if (line.endsWith('}')) this.history.take(JSON.parse(line))
    })
    /** @type {Promise<void>} */
    this.gone = new Promise((resolve) => this.child.once('close', () => resolve()))
  }

  /**
   * @param {string} name unique among all members
   * @param {{ group: string, bootstrap: string, topic: string, props: Record<string, string>, commitEveryMs?: number }} options
   */
  open(name, options) {
    this.names.push(name)
    this.history.open(name, options.group)
    this.stdin.write(`${JSON.stringify({ ...options, open: name })}\n`)
  }

  /** Waits until all members have started, so that slow JVM start-up does not count against the group's timeouts. */
  begun() {
    const haveBegun = () => this.names.every((name) => this.history.hasBegun(name))
    return untilHistory(this.history, `${this.names.join(', ')} have started`, haveBegun, jvmStartMs)
  }

  /** Closes the members, which leave their groups. */
  async close(timeoutMs = 30_000) {
    for (const name of this.names) this.stdin.write(`${JSON.stringify({ close: name })}\n`)
    const haveEnded = () => this.names.every((name) => this.history.hasEnded(name))
    await untilHistory(this.history, `${this.names.join(', ')} have left`, haveEnded, timeoutMs)
    await this.end()
  }

  /** SIGKILL: the members exit without leaving their groups. */
  async kill() {
    const at = nowMicros()
    this.child.kill('SIGKILL')
    await this.gone
    for (const name of this.names) this.history.exited(name, at)
  }

  /** SIGSTOP. */
  pause() {
    const at = nowMicros()
    this.child.kill('SIGSTOP')
    for (const name of this.names) this.history.paused(name, at)
  }

  /** SIGCONT. */
  resume() {
    this.child.kill('SIGCONT')
  }

  async end() {
    this.stdin.end()
    this.child.kill('SIGCONT')
    const timer = setTimeout(() => this.child.kill('SIGKILL'), 5000)
    await this.gone
    clearTimeout(timer)
  }
}
