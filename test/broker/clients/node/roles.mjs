// The roles of ../application.mjs, for any client that Node drives.
import { setTimeout as sleep } from 'node:timers/promises'

/** @typedef {{ key?: string, value: string }} Message */
/** @typedef {{ partition: number, offset: bigint | string, value: unknown }} Consumed */
/**
 * @typedef {object} Library
 * @property {() => Promise<(messages: Message[]) => Promise<unknown>>} openProducer
 * @property {(onRecord: (record: { value: unknown }) => void) => Promise<unknown>} consume settles when the consumer ends
 * @property {() => Copier} [createCopier]
 * @property {(onCommitted: (record: { value: unknown }) => void) => Promise<unknown>} [copyExactlyOnce] the library's own copy loop
 */
/**
 * @typedef {object} Copier
 * @property {() => Promise<unknown>} begin
 * @property {(onRecord: (record: Consumed) => void) => Promise<unknown>} consume
 * @property {(transaction: any, messages: Message[], last: Consumed[]) => Promise<void>} commit `last` has one record of each partition
 * @property {() => Promise<unknown>} close
 */

/** @type {import('../application.mjs').Plan} */
export const plan = JSON.parse(process.argv.at(-1))
export const brokers = plan.bootstrap.split(',')
const closeTimeoutMs = 5000

export const report = (...words) => void process.stdout.write(`${words.join(' ')}\n`)
export const describe = (error) => [String(error), ...new Set((error?.errors ?? []).map(describe))].join(' < ')

/** @param {Library} library @param {string} role */
async function produce(library, role) {
  const send = await library.openProducer()
  for (let first = 0; ; first += plan.callSize) {
    const values = Array.from({ length: plan.callSize }, (_, at) => `${role}:${first + at}`)
    await send(values.map((value) => (role === 'keyed' ? { key: value, value } : { value }))).then(
      () => report(role, 'ok', ...values),
      (error) => report(role, 'error', describe(error)),
    )
    await sleep(plan.intervalMs)
  }
}

/** @param {Copier} copier */
async function copy(copier) {
  // The first transaction completes that of the previous producer, so the consumer must fetch its offsets afterwards.
  let transaction = await copier.begin()
  const values = []
  const last = new Map()
  const consuming = copier.consume((record) => {
    // After a rebalance, the consumer repeats the records that are queued here or in the open transaction.
    if (Number(record.offset) <= Number(last.get(record.partition)?.offset ?? -1)) return
    last.set(record.partition, record)
    values.push(String(record.value))
  })
  const ended = consuming.then(() => Promise.reject(new Error('the consumer ended')))
  for (;;) {
    await Promise.race([ended, sleep(plan.intervalMs)])
    if (values.length === 0) continue
    const batch = values.splice(0)
    await copier.commit(
      transaction,
      batch.map((value) => ({ key: value, value })),
      [...last.values()],
    )
    report('transactions', 'ok', ...batch)
    transaction = await copier.begin()
  }
}

/** @param {Library} library */
async function keepCopying(library) {
  for (;;) {
    const copier = library.createCopier()
    await copy(copier).catch((error) => report('transactions', 'error', describe(error)))
    await Promise.race([copier.close(), sleep(closeTimeoutMs)])
    await sleep(plan.intervalMs)
  }
}

/** @param {Library} library */
export function runRoles(library) {
  const watch = (role, running) => void running.catch(describe).then((reason) => report(role, 'stopped', reason))
  for (const role of ['keyed', 'keyless']) watch(role, produce(library, role))
  const reporter = (role) => (record) => report(role, 'ok', String(record.value))
  watch('consumer', library.consume(reporter('consumer')))
  if (library.copyExactlyOnce !== undefined) watch('transactions', library.copyExactlyOnce(reporter('transactions')))
  if (library.createCopier !== undefined) watch('transactions', keepCopying(library))
}

/** The `topics` of `sendOffsets()` in the API of kafkajs. @param {Consumed[]} last */
export const offsetsAfter = (last) => [
  { topic: plan.input, partitions: last.map(({ partition, offset }) => ({ partition, offset: String(Number(offset) + 1) })) },
]
