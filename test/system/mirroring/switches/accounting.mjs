// Compares the reports of each role with the logs of the site that is writable at the end.
import { valuesOf } from '../logs.mjs'
import { producerRoles, streamsRoles } from './clients.mjs'
import { plan } from './load.mjs'

const sequenceOf = (value) => Number(value.split(':')[1])
const count = (values, matches) => values.filter(matches).length
const repeatsIn = (values) => values.length - new Set(values).size

/** @param {import('./load.mjs').Runner} runner @param {string[][]} produced @param {Set<string>} tail */
function accountForProducer({ id, role, progress }, produced, tail) {
  const logs = produced.map((values) => values.filter((it) => it.startsWith(`${id}:`)))
  const [stored, acknowledged] = [new Set(logs.flat()), new Set(progress.values)]
  const absent = progress.values.filter((it) => !stored.has(it))
  const inversionsIn = (log) => count([...new Set(log)].map(sequenceOf), (it, at, all) => it < all[at - 1])
  return {
    [role === 'transactional' ? 'aborted' : 'failed']: progress.errors,
    inLostTail: count(absent, (it) => tail.has(it)),
    lost: count(absent, (it) => !tail.has(it)),
    duplicated: repeatsIn(logs.flat()),
    reordered: logs.reduce((sum, log) => sum + inversionsIn(log), 0),
    ...(role === 'transactional' && { visibleAfterAbort: count([...stored], (it) => progress.hasReached(it) && !acknowledged.has(it)) }),
  }
}

/** Consumers start at the end of the log, so each partition counts from the first record read. @param {string[]} values @param {string[][]} input */
function accountForConsumer(values, input) {
  const read = new Set(values)
  const skipped = input.flatMap((log) => {
    const wasRead = log.map((it) => read.has(it))
    return wasRead.slice(wasRead.indexOf(true), wasRead.lastIndexOf(true)).filter((it) => !it)
  })
  return { skipped: skipped.length, repeated: repeatsIn(values) }
}

/** @param {string[]} output @param {string[][]} input */
function accountForStreams(output, input) {
  const results = output.map((it) => it.split(':'))
  const totals = new Map()
  let miscounted = 0
  for (const [stream, , total] of results) {
    if (Number(total) !== (totals.get(stream) ?? 0) + 1) miscounted += 1
    totals.set(stream, Number(total))
  }
  return {
    ...accountForConsumer(
      results.map(([stream, sequence]) => `${stream}:${sequence}`),
      input,
    ),
    miscounted,
  }
}

/**
 * @param {import('./load.mjs').Load} load a stopped one
 * @param {(role: string) => Record<string, number>} limitsOf the counts that may exceed 0
 * @param {Set<string>} [tail] the produced values that only the lost site has
 */
export async function account({ site, runners }, limitsOf, tail = new Set()) {
  const [input, produced] = [await valuesOf(site, plan.input), await valuesOf(site, plan.produced)]
  const countsOf = async (runner) => {
    if (producerRoles.includes(runner.role)) return accountForProducer(runner, produced, tail)
    if (streamsRoles.includes(runner.role)) return accountForStreams((await valuesOf(site, runner.id)).flat(), input)
    return accountForConsumer(runner.progress.values, input)
  }
  const results = []
  for (const runner of runners) {
    const { client, role, id, progress, stalledAt } = runner
    const counts = Object.entries(await countsOf(runner)).filter(([, it]) => it > 0)
    const faults = counts.filter(([name, it]) => it > (limitsOf(role)[name] ?? 0)).map(([name]) => name)
    if (progress.isStopped) faults.push('stopped')
    else if (stalledAt !== undefined) faults.push(`stalled ${stalledAt}`)
    const pauseMs = Math.max(0, ...progress.times.slice(1).map((time, at) => time - progress.times[at]))
    const figures = [`${progress.values.length} records`, `pause ${(pauseMs / 1000).toFixed(1)} s`, ...counts.map((it) => it.join(' '))]
    results.push({ client, role, id, faults, summary: figures.join(', '), lastError: progress.lastError })
  }
  return results
}
