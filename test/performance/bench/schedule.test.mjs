// @tier integration
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { cases, selectCases } from '../../../bench/cases.mjs'
import { whileSpaceLasts } from '../../../bench/machine.mjs'
import { planSteps, sharedWarmUpLimit, stepLimit, stepsSeconds, stepsToRepeat, withinLimit } from '../../../bench/schedule.mjs'

const systems = ['odradek', 'kafka']
const steps = planSteps(selectCases([]), systems, 3, (it, system) => it.kafkaVariant === undefined || system === 'kafka')
const hang = () => new Promise(() => {})

test('cases have distinct names, and are selected by prefix', () => {
  assert.equal(new Set(cases.map(({ name }) => name)).size, cases.length)
  assert.deepEqual(
    selectCases(['start']).map(({ name }) => name),
    ['start-up'],
  )
  assert.throws(() => selectCases(['nothing']), /no case name starts with nothing/)
})

test('the missing rounds of a case follow each other on one system, and the systems alternate', () => {
  const planned = planSteps(
    selectCases(['raw-1']),
    systems,
    3,
    ({ name }, system, round) => name === 'raw-16k' || (system === 'kafka' && round > 1),
  )
  assert.deepEqual(
    planned.map((step) => `${step.case.name} ${step.system} ${step.rounds.join()}`),
    ['raw-16k odradek 1,2,3', 'raw-16k kafka 1,2,3', 'raw-128k kafka 2,3'],
  )
})

test('the default cases fit into 45 minutes even if every warm-up reaches its limit', () => {
  let left = 45 * 60
  left -= sharedWarmUpLimit(steps, 1, left)
  for (const [at, step] of steps.entries()) left -= step.case.warmsUp ? stepLimit(steps.slice(at), 1, left) : stepsSeconds([step], 1)
  assert.ok(Math.round(left) >= 0, `${left} s`)
})

test('all systems repeat a capped case if the time allows it, and the case with the higher weight comes first', () => {
  const isCapped = ({ case: it, system }) => system === 'kafka' && ['lz4', 'java-1k'].includes(it.name)
  const repeated = (seconds) => stepsToRepeat(steps, isCapped, 1, seconds).map((step) => `${step.case.name} ${step.system}`)
  assert.deepEqual(repeated(1000), ['java-1k odradek', 'java-1k kafka', 'lz4 odradek', 'lz4 kafka'])
  assert.deepEqual(repeated(150), ['java-1k odradek', 'java-1k kafka'])
  assert.deepEqual(repeated(60), [])
})

test('the durable case differs from its default case only by flush.messages=1', () => {
  const [usual, durable] = selectCases([]).filter(({ tool }) => tool === 'record-rate')
  assert.deepEqual(durable, { ...usual, name: 'durable-200', title: durable.title, topicSettings: { 'flush.messages': 1 } })
})

test('a late run still has time for one warm-up window and the rounds', () => {
  assert.equal(stepLimit(steps, 1, -100), stepsSeconds([steps[0]], 1))
})

test("the tuned failover case gives Kafka Odradek's defaults", () => {
  const reference = readFileSync(new URL('../../../docs/reference/configuration.md', import.meta.url), 'utf8')
  const [{ kafkaVariant }] = selectCases(['failover-tuned'])
  for (const [key, value] of Object.entries(kafkaVariant.properties)) {
    const row = reference.split('\n').find((line) => line.startsWith(`| \`${key}\``))
    assert.ok(row?.includes(`| \`${value}\` (Kafka:`), key)
  }
})

test('work that hangs fails at its time limit', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const hung = withinLimit(100, hang)
  t.mock.timers.runAll()
  await assert.rejects(hung, /not finished/)
  assert.equal(await withinLimit(100, async () => 7), 7)
})

test('a window fails before the disk is full', async () => {
  await assert.rejects(whileSpaceLasts(tmpdir(), Number.POSITIVE_INFINITY, hang()), /nearly full/)
  assert.equal(await whileSpaceLasts(tmpdir(), 0, Promise.resolve(7)), 7)
})
