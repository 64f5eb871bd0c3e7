// Runs one library's programs from docs/build/other-clients.md through a failover.
// producer.mjs sends each line of its standard input to the topic `orders`, and exits at the end of the input.
// consumer.mjs reads that topic from its start in the group `billing`, and prints each value.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startCluster } from 'odradek/testing'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { spawnBound, until } from '../../rig/processes.mjs'
import { createProject, withBrokers } from './sample-project.mjs'

const page = 'docs/build/other-clients.md'
const lineIntervalMs = 100
const linesPerPhase = 10
const timeoutMs = 90_000

/** @param {string} library @param {string} file */
function sampleOf(library, file) {
  const block = blocksOf(page).find(({ heading, lead }) => heading === library && lead.includes(`as \`${file}\``))
  return block?.code ?? assert.fail(`${page} has no ${file} under the heading "${library}"`)
}

/** @param {string} file @param {string} source @param {readonly string[]} brokers @param {(file: string) => string[]} command */
function startProgram(file, source, brokers, command) {
  writeFileSync(file, withBrokers(source, brokers))
  const child = spawnBound(command(file), {})
  const program = { child, stdout: '', stderr: '', hasEnded: false }
  child.stdout.on('data', (bytes) => (program.stdout += bytes))
  child.stderr.on('data', (bytes) => (program.stderr += bytes))
  child.stdin.on('error', (error) => (program.stderr += error.message))
  child.on('close', () => (program.hasEnded = true))
  return program
}

/**
 * Kills the group's coordinator and later stops another broker, under load. Both lead partitions of the topic. Fails unless both programs
 * keep running, and every line is stored and consumed.
 * @param {string} library the heading of its section
 * @param {Record<string, string>} packages the directory of each package that the programs import
 * @param {object} [options]
 * @param {(file: string) => string[]} [options.command] the command line that runs a program
 * @param {boolean} [options.allowsDuplicates] whether a line may be stored twice; it may always be consumed twice
 */
export async function runClientPage(library, packages, { allowsDuplicates = false, command = (file) => [process.execPath, file] } = {}) {
  const project = createProject(packages)
  const cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 6 } }, config: { 'min.insync.replicas': 2 } })
  const programs = ['producer.mjs', 'consumer.mjs'].map((file) =>
    startProgram(join(project, file), sampleOf(library, file), cluster.bootstrapServers, command),
  )
  const [producer, consumer] = programs
  const sent = []
  const load = setInterval(() => {
    sent.push(`order-${sent.length}`)
    producer.child.stdin.write(`${sent.at(-1)}\n`)
  }, lineIntervalMs)

  async function waitUntilConsumed(count, phase) {
    const hasFailed = () => consumer.hasEnded || (producer.hasEnded && producer.child.exitCode !== 0)
    const isConsumed = () => {
      const consumed = new Set(consumer.stdout.match(/order-\d+(?=\D)/g))
      return sent.length >= count && sent.slice(0, count).every((line) => consumed.has(line))
    }
    await until(`${count} lines are consumed ${phase}`, () => hasFailed() || isConsumed(), { timeoutMs })
    assert.ok(!hasFailed(), `a program ended ${phase}`)
  }

  try {
    await waitUntilConsumed(linesPerPhase, 'before the faults')
    const coordinator = await cluster.leaderOf('__consumer_offsets', 0)
    await cluster.broker(coordinator).kill()
    await waitUntilConsumed(sent.length + linesPerPhase, 'after the kill')
    await cluster.heal()
    await cluster.broker((coordinator % 3) + 1).stop()
    await waitUntilConsumed(sent.length + linesPerPhase, 'after the clean stop')
    clearInterval(load)
    producer.child.stdin.end()
    await until('the producer has exited', () => producer.hasEnded, { timeoutMs })
    await waitUntilConsumed(sent.length, 'at the end')
    const stored = (await cluster.records('orders')).map(({ value }) => String(value))
    const byText = (a, b) => a.localeCompare(b)
    assert.deepEqual([...(allowsDuplicates ? new Set(stored) : stored)].sort(byText), sent.sort(byText))
  } catch (cause) {
    const [ofProducer, ofConsumer] = programs.map(({ stdout, stderr }) => stdout.slice(-2000) + stderr.slice(-2000))
    throw new Error(`${library}: ${cause.message}\nProducer:\n${ofProducer}\nConsumer:\n${ofConsumer}`, { cause })
  } finally {
    clearInterval(load)
    for (const { child } of programs) child.kill('SIGKILL')
    await cluster.stop()
  }
}
