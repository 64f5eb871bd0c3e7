// Runs Kafka's performance tools, each in its own JVM with the settings of Kafka's scripts, and parses their output.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CommandProcess } from '../test/rig/command-process.mjs'
import { jarsDirectory, javaClassPath, log4j } from '../test/rig/peers.mjs'
import { spawnBound, temporaryDirectory } from '../test/rig/processes.mjs'

const heap = '512m'
const classes = {
  'producer-perf': 'org.apache.kafka.tools.ProducerPerformance',
  'consumer-perf': 'org.apache.kafka.tools.ConsumerPerformance',
  'end-to-end': 'org.apache.kafka.tools.EndToEndLatency',
}

/** @typedef {keyof typeof classes} JavaTool */

/** The JVM command line, which the report also quotes. */
export const jvm = ['java', `-Xmx${heap}`, `-Xms${heap}`, '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-Djava.awt.headless=true']

/** @param {string} classPath @param {string} mainClass */
const commandLine = (classPath, mainClass) => [...jvm, `-Dlog4j2.configurationFile=${log4j('log4j2.yaml')}`, '-cp', classPath, mainClass]

/** Starts the command process of test/java with the same JVM settings as the tools. */
export const startPeer = () => new CommandProcess(commandLine(javaClassPath(), 'odradek.peer.Peer'))

/** Runs a tool and returns its standard output. @param {JavaTool} tool @param {readonly string[]} args @returns {Promise<string>} */
export async function runTool(tool, args) {
  const argv = [...commandLine(join(jarsDirectory(), '*'), classes[tool]), ...args]
  const child = spawnBound(argv, { stdio: ['ignore', 'pipe', 'pipe'] })
  const texts = { out: '', err: '' }
  child.stdout?.on('data', (chunk) => (texts.out += String(chunk)))
  child.stderr?.on('data', (chunk) => (texts.err = (texts.err + String(chunk)).slice(-5000)))
  const status = await new Promise((resolve) => child.once('close', resolve))
  if (status !== 0) throw new Error(`${tool} exited with status ${String(status)}: ${texts.err || texts.out.slice(-2000)}`)
  return texts.out
}

const payloadCount = 10_000
const letters = 26
const firstLetter = 65
const newline = 10

/**
 * Writes a payload file with one record of random letters per line. When ProducerPerformance generates such records itself, that takes half
 * of its single thread (10 µs per KiB at 2 GHz) and limits it to 60 MB/s, however fast the brokers are.
 * @param {number} recordSize
 * @returns {string} the path of the file, which is deleted when this process exits
 */
export function payloads(recordSize) {
  const text = randomBytes(payloadCount * (recordSize + 1))
  for (const [at, byte] of text.entries()) text[at] = (at + 1) % (recordSize + 1) === 0 ? newline : firstLetter + (byte % letters)
  const file = join(temporaryDirectory('payloads'), 'records')
  writeFileSync(file, text)
  return file
}

/**
 * @param {{ bootstrap: string, topic: string, records: number, warmUp: number, payloadFile: string, throughput: number, properties: readonly string[] }} options
 * `warmUp`: the number of records that are not measured; `throughput`: records per second, or -1 for no limit
 */
export function producerPerf({ bootstrap, topic, records, warmUp, payloadFile, throughput, properties }) {
  const numbers = ['--num-records', `${records}`, '--warmup-records', `${warmUp}`, '--payload-file', payloadFile]
  const rest = ['--throughput', `${throughput}`, '--command-property', `bootstrap.servers=${bootstrap}`, 'acks=all', ...properties]
  return ['--topic', topic, ...numbers, ...rest]
}

/** @param {{ bootstrap: string, topic: string, records: number, properties?: readonly string[] }} options */
export function consumerPerf({ bootstrap, topic, records, properties = [] }) {
  const settings = properties.flatMap((property) => ['--command-property', property])
  return ['--bootstrap-server', bootstrap, '--topic', topic, '--num-records', `${records}`, '--timeout', '60000', ...settings]
}

/** @param {{ bootstrap: string, topic: string, records: number, recordSize: number }} options */
export function endToEnd({ bootstrap, topic, records, recordSize }) {
  const what = ['--bootstrap-server', bootstrap, '--topic', topic, '--num-records', `${records}`]
  return [...what, '--producer-acks', 'all', '--record-size', `${recordSize}`]
}

const summary =
  /^(\d+)( steady state)? records sent, ([\d.]+) records\/sec \(([\d.]+) MB\/sec\), ([\d.]+) ms avg latency, ([\d.]+) ms max latency, (\d+) ms 50th, (\d+) ms 95th, (\d+) ms 99th, (\d+) ms 99\.9th\.$/gm

/** Parses the last summary of ProducerPerformance, which excludes the warm-up if there was one. @param {string} text */
export function producerFigures(text) {
  const match = [...text.matchAll(summary)].at(-1)
  if (match === null || match === undefined) throw new Error(`ProducerPerformance printed no summary: ${text.slice(-500)}`)
  const [records = 0, recordsPerSecond = 0, , , max = 0, p50 = 0, , p99 = 0, p999 = 0] = [match[1], ...match.slice(3)].map(Number)
  return { records, recordsPerSecond, latency: { p50, p99, p999, max } }
}

/** Parses the fetch rate of ConsumerPerformance, which excludes the time to join the group. @param {string} text */
export function consumerFigures(text) {
  const lines = text.split('\n').map((line) => line.split(',').map((cell) => cell.trim()))
  const head = lines.find((cells) => cells[0] === 'start.time')
  const row = head === undefined ? undefined : lines[lines.indexOf(head) + 1]
  const cell = (/** @type {string} */ name) => Number(row?.[head?.indexOf(name) ?? -1] ?? Number.NaN)
  const records = cell('data.consumed.in.nMsg')
  const recordsPerSecond = cell('fetch.nMsg.sec')
  if (!Number.isFinite(records) || !Number.isFinite(recordsPerSecond)) {
    throw new Error(`ConsumerPerformance printed no figures: ${text.slice(-500)}`)
  }
  return { records, recordsPerSecond }
}

/** Parses the output of EndToEndLatency. Its percentiles are whole milliseconds. @param {string} text */
export function endToEndFigures(text) {
  const average = /^Avg latency: ([\d.]+) ms$/m.exec(text)
  const percentiles = /^Percentiles: 50th = (\d+), 99th = (\d+), 99\.9th = (\d+)$/m.exec(text)
  if (average === null || percentiles === null) throw new Error(`EndToEndLatency printed no figures: ${text.slice(-500)}`)
  const [p50 = 0, p99 = 0, p999 = 0] = percentiles.slice(1).map(Number)
  return { average: Number(average[1]), latency: { p50, p99, p999 } }
}
