// Sends the same sequences of raw requests to Apache Kafka and to Odradek, and expects the same responses. Kafka's responses are stored in
// kafka-answers.json, so the test needs no Kafka. To record them:
//   CLUSTER=kafka node test/groups/differential.test.mjs --record
// CLUSTER=kafka without --record checks that they are reproducible.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { startCluster, underTest } from '../rig/cluster.mjs'
import { root, without } from '../rig/peers.mjs'
import { ask } from '../rig/wire.mjs'
import { describeStep, createTopics, properties, replay } from './replay.mjs'
import { subjects } from './sequences/all.mjs'

const file = join(root, 'test', 'groups', 'kafka-answers.json')
const recording = process.argv.includes('--record')
const known = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
/** @type {Record<string, Record<string, { request: string, answer: any }[]>>} */
const recorded = {}

/** Formats the file with one line per request and response, so that diffs are readable. @param {typeof recorded} responses */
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
 */
function compare(steps, actual, wanted) {
  assert.deepEqual(
    actual.map(({ request }) => request),
    wanted.map(({ request }) => request),
    'the sequence differs from the one recorded against Kafka; record it again',
  )
  const differing = actual
    .map((it, index) => ({ ...it, kafka: wanted[index].answer }))
    .filter(({ answer, kafka }, index) => steps[index].differs === undefined && !isDeepStrictEqual(answer, kafka))
  const text = differing.map(
    ({ request, answer, kafka }) => `${request}\n  Kafka: ${JSON.stringify(kafka)}\n  ours:  ${JSON.stringify(answer)}`,
  )
  assert.equal(text.length, 0, `${text.length} responses differ from Kafka's:\n${text.join('\n')}`)
}

/** The steps that produce a response to compare. @param {readonly any[]} steps */
const comparedSteps = (steps) => steps.filter((step) => step.pauseMs === undefined && step.park !== true)

describe("group responses match Kafka's", { skip: underTest === 'kafka' && without('java'), concurrency: 6 }, () => {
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
    await createOffsetsTopic()
  })
  after(async () => {
    await cluster?.stop()
    if (recording) writeFileSync(file, text(recorded))
  })

  /** The first FindCoordinator request triggers the creation of the offsets topic. */
  async function createOffsetsTopic() {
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

  let number = 0
  for (const [subject, sequences] of Object.entries(subjects)) {
    for (const sequence of sequences) {
      const prefix = `differential-${(number += 1)}-group`
      test(`${subject}: ${sequence.name}`, async () => {
        const responses = await replay(port, sequence, prefix, topicIds)
        const steps = comparedSteps(sequence.steps)
        const actual = steps.map((step, index) => ({ request: describeStep(step), answer: responses[index] }))
        if (recording) {
          recorded[subject] ??= Object.fromEntries(sequences.map(({ name }) => [name, []]))
          recorded[subject][sequence.name] = actual
        } else compare(steps, actual, known[subject]?.[sequence.name] ?? [])
      })
    }
  }
})
