// Workloads with Java's producer and consumer (TimedLoad.java in test/rig/java).
import { CommandProcess } from '../test/rig/command-process.mjs'
import { javaClassPath, log4j } from '../test/rig/peers.mjs'
import { Meter } from './meter.mjs'
import { percentiles } from './results.mjs'
import { cost, million, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Job} Job */
/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */

const jvm = ['java', '-Xmx512m', '-Xms512m', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']

/** Starts the JVM that runs the Java clients of all cases and systems, so that they are equally warm. */
export const startPeer = () =>
  new CommandProcess([...jvm, `-Dlog4j2.configurationFile=${log4j('log4j2.yaml')}`, '-cp', javaClassPath(), 'odradek.peer.Peer'])

/** @param {string} command @param {string} topic @param {Omit<Job, 'unit' | 'scale'>} job */
export function runJavaLoad(command, topic, { subject, settings, peer, warmUpSeconds, seconds }) {
  const { recordSize, ratePerSecond, groups, tls } = settings
  const { bootstrap, clientSettings } = tls ? subject.tls : { bootstrap: subject.bootstrap, clientSettings: {} }
  return peer.run(command, { bootstrap, clientSettings, topic, recordSize, ratePerSecond, groups, warmUpSeconds, seconds })
}

/** @param {string} command @param {string} topic @param {Job} job */
async function timed(command, topic, job) {
  const { subject, settings, peer } = job
  const meter = new Meter(subject.pids)
  peer.on('measuring', () => meter.begin())
  peer.on('measured', () => meter.end())
  const { records, latencies } = await runJavaLoad(command, topic, job)
  if (records === 0) throw new Error('no record arrived during the measurement')
  return { records, latencies, brokers: cost(meter, records * settings.recordSize) }
}

/** @param {string} command @param {string} topic @param {Job} job @returns {Promise<Outcome>} */
async function throughput(command, topic, job) {
  const { records, brokers } = await timed(command, topic, job)
  const perSecond = records / job.seconds
  return { value: job.unit === 'MB/s' ? (perSecond * job.settings.recordSize) / million : perSecond, details: { records, brokers } }
}

/** @param {string} command @returns {(job: Job) => Promise<Outcome>} */
const latencyWorkload = (command) => (job) =>
  withTopic(job.subject, job.settings.partitions, async (topic) => {
    const { records, latencies } = await timed(command, topic, job)
    const latency = percentiles(latencies)
    return { value: latency.p99, details: { records, latency } }
  })

export const javaLatency = latencyWorkload('timedProduceAtRate')
export const javaEndToEnd = latencyWorkload('timedEndToEnd')

/** @type {(job: Job) => Promise<Outcome>} */
export const javaProduce = (job) => withTopic(job.subject, job.settings.partitions, (topic) => throughput('timedProduce', topic, job))

/** @type {(job: Job) => Promise<Outcome>} */
export const javaProduceToGroups = (job) =>
  withTopic(job.subject, job.settings.partitions, (topic) => throughput('timedProduceToGroups', topic, job))

/** @type {(job: Job) => Promise<Outcome>} */
export const javaConsume = (job) => throughput('timedConsume', job.filledTopic, job)
