// Sends sequences of raw requests (see replay.mjs) to a single node, and compares the responses with recorded ones from Apache Kafka.
// A test file that is run with CLUSTER=kafka and --record writes the recording. Without --record, it checks that Kafka repeats it.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { startCluster, underTest } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { describeStep, createTopics, replay } from './replay.mjs'

const recording = process.argv.includes('--record')

/** @typedef {Record<string, Record<string, { request: string, answer: any }[]>>} Recording by subject and sequence */

/** Formats the file with one line per request and response, so that diffs are readable. @param {Recording} responses */
function text(responses) {
  const list = (open, close, items) => (items.length === 0 ? open + close : `${open}\n${items.join(',\n')}\n${close}`)
  const subjectsText = Object.entries(responses).map(([subject, sequences]) => {
    const all = Object.entries(sequences).map(
      ([name, actual]) =>
        `${JSON.stringify(name)}: ${list(
          '[',
          ']',
          actual.map((it) => JSON.stringify(it)),
        )}`,
    )
    return `${JSON.stringify(subject)}: ${list('{', '}', all)}`
  })
  return `${list('{', '}', subjectsText)}\n`
}

/**
 * Reports only the responses that differ, each with its request, which is easier to read than two long lists.
 * @param {readonly any[]} steps @param {{ request: string, answer: any }[]} actual @param {{ request: string, answer: any }[]} wanted
 * @param {(ours: any, kafka: any) => any} adjust
 */
function compare(steps, actual, wanted, adjust) {
  assert.deepEqual(
    actual.map(({ request }) => request),
    wanted.map(({ request }) => request),
    'the sequence differs from the one recorded against Kafka; record it again',
  )
  const differing = actual
    .map((it, index) => ({ ...it, kafka: wanted[index].answer }))
    .filter(({ answer, kafka }, index) => steps[index].differs === undefined && !isDeepStrictEqual(adjust(answer, kafka), kafka))
  const text = differing.map(
    ({ request, answer, kafka }) => `${request}\n  Kafka: ${JSON.stringify(kafka)}\n  ours:  ${JSON.stringify(answer)}`,
  )
  assert.equal(text.length, 0, `${text.length} responses differ from Kafka's:\n${text.join('\n')}`)
}

/** The steps that produce a response to compare. @param {readonly any[]} steps */
const comparedSteps = (steps) => steps.filter((step) => step.pauseMs === undefined && step.disconnect === undefined && step.park !== true)

/** The first FindCoordinator request triggers the creation of the offsets topic. @param {number} port */
async function createOffsetsTopic(port) {
  const deadline = performance.now() + 30_000
  for (;;) {
    const response = await ask(port, 'findCoordinator', 6, { coordinatorKeys: ['warm', 'warmer', 'a', 'b', 'c', 'd', 'e', 'f'] })
    const listed = await ask(port, 'offsetFetch', 9, {
      groups: ['a', 'b', 'c', 'd', 'e', 'f'].map((groupId) => ({ groupId, topics: null })),
    })
    if (response.coordinators.every((it) => it.errorCode === 0) && listed.groups.every((it) => it.errorCode === 0)) return
    if (performance.now() > deadline) throw new Error('no coordinator within 30 s')
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

/**
 * Defines one test for each sequence.
 * @param {string} title
 * @param {object} options
 * @param {string} options.file the recording
 * @param {Record<string, readonly import('./replay.mjs').Sequence[]>} options.subjects
 * @param {Record<string, string | number>} options.properties of the node
 * @param {(port: number, topicIds: Record<string, string>) => Promise<unknown>} [options.prepare] runs before the first sequence
 * @param {(ours: any, kafka: any) => any} [options.adjust] removes a deliberate difference from a response
 * @param {number} [options.concurrency] how many sequences run at the same time
 */
export function compareWithKafka(title, { file, subjects, properties, prepare, adjust = (ours) => ours, concurrency = 6 }) {
  const known = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
  /** @type {Recording} */
  const recorded = Object.fromEntries(Object.keys(subjects).map((subject) => [subject, {}]))
  for (const [subject, sequences] of Object.entries(subjects)) for (const { name } of sequences) recorded[subject][name] = []

  describe(title, { skip: underTest === 'kafka' && without('java'), concurrency }, () => {
    /** @type {Awaited<ReturnType<typeof startCluster>>} */
    let cluster
    let port = 0
    /** @type {Record<string, string>} */
    let topicIds = {}

    before(async () => {
      cluster = await startCluster({ nodes: 1, properties })
      port = cluster.nodes[0]?.port ?? 0
      topicIds = await createTopics(port)
      await cluster.waitInSync(...Object.keys(topicIds))
      await createOffsetsTopic(port)
      await prepare?.(port, topicIds)
    })
    after(async () => {
      await cluster?.stop()
      if (recording) writeFileSync(file, text(recorded))
    })

    let number = 0
    for (const [subject, sequences] of Object.entries(subjects)) {
      for (const sequence of sequences) {
        const prefix = `differential-${(number += 1)}-group`
        test(`${subject}: ${sequence.name}`, async () => {
          const responses = await replay(port, sequence, prefix, topicIds)
          const steps = comparedSteps(sequence.steps)
          const actual = steps.map((step, index) => ({ request: describeStep(step), answer: responses[index] }))
          if (recording) recorded[subject][sequence.name] = actual
          else compare(steps, actual, known[subject]?.[sequence.name] ?? [], adjust)
        })
      }
    }
  })
}
