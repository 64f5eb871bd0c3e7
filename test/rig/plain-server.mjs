// Runs `odradek server` as a user does, without a format step, and uses it with a stock client.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import kafkajs from 'kafkajs'
import './kafkajs-guard.mjs'
import { programs } from './node.mjs'
import { spawnBound, until } from './processes.mjs'

/**
 * The process gets only `env` and PATH, and is killed after the test.
 * @param {import('node:test').TestContext} t @param {readonly string[]} args
 * @param {{ cwd: string, env?: Record<string, string>, command?: string[] }} options
 */
export function runServer(t, args, { cwd, env = {}, command = programs.odradek.server('').slice(0, -1) }) {
  const argv = [...command, ...args]
  const child = spawnBound(argv, { cwd, env: { PATH: process.env.PATH, ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  let isRunning = true
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (output += bytes))
  const exited = once(child, 'close').then(([code]) => {
    isRunning = false
    return code
  })
  /** @param {NodeJS.Signals} signal */
  const stop = (signal = 'SIGTERM') => {
    child.kill(signal)
    return exited
  }
  t.after(() => stop('SIGKILL'))
  const started = async () => {
    await until('the node starts or exits', () => !isRunning || output.includes('(node-started)'), { timeoutMs: 60_000 })
    assert.ok(isRunning, output)
  }
  return { exited, started, stop, output: () => output }
}

/** Like `runServer`, for a node with several brokers. */
export function runBrokers(t, args, options) {
  const server = runServer(t, args, options)
  return {
    ...server,
    logs: (text, times = 1) => until(text, () => server.output().split(text).length > times, { timeoutMs: 60_000 }),
    /** The broker's latest process. */
    pidOf: (broker) => Number([...server.output().matchAll(new RegExp(`broker ${broker} as process (\\d+)`, 'g'))].at(-1)?.[1]),
  }
}

/** @param {readonly number[]} ports */
export function stockClient(ports) {
  const brokers = ports.map((port) => `127.0.0.1:${port}`)
  return new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 20, maxRetryTime: 1000 } })
}

/** Produces `value` to a topic, and returns the topic's values up to it, as a new consumer group reads them. */
export async function produceAndConsume(kafka, topic, value) {
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: `reads-${value}`, maxWaitTimeInMs: 100 })
  try {
    await Promise.all([producer.connect(), consumer.connect()])
    await producer.send({ topic, messages: [{ value }] })
    const values = []
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    await until(`the consumer reads ${value}`, () => values.includes(value), { timeoutMs: 60_000 })
    return [...new Set(values)]
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}
