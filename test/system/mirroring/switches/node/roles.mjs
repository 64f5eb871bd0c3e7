// The roles of ../clients.mjs, for any client that Node drives.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { brokers, describe, plan, report } from '../../../../broker/clients/node/roles.mjs'

export { brokers, plan }
export const tls = plan.login && { ca: readFileSync(plan.login.authority, 'utf8') }

/**
 * @typedef {object} Library
 * @property {(role: string, id: string) => Promise<any>} openProducer
 * @property {(producer: any) => Promise<{ commit(): Promise<void>, abort(): Promise<void> }>} [begin]
 * @property {(producer: any, id: string, write: (transaction: any) => Promise<void>) => Promise<unknown>} [transact] instead of `begin`
 * @property {(producerOrTransaction: any, message: { partition: number, value: string }) => Promise<unknown>} send
 * @property {(role: string, id: string, onValue: (value: unknown) => void) => Promise<unknown>} consume settles when the consumer ends
 */

/** @param {Library} library @param {string} role @param {string} id */
async function produce(library, role, id) {
  const producer = await library.openProducer(role, id)
  const size = role === 'transactional' ? plan.transactionSize : 1
  for (let first = 0; ; first += size) {
    const transaction = role === 'transactional' ? await library.begin?.(producer) : undefined
    const values = Array.from({ length: size }, (_, at) => `${id}:${first + at}`)
    const write = async (sender) => {
      for (const [at, value] of values.entries()) {
        await sleep(plan.intervalMs)
        await library.send(sender, { partition: (first + at) % plan.partitions, value })
      }
    }
    try {
      if (role === 'transactional' && transaction === undefined) await library.transact(producer, id, write)
      else await write(transaction ?? producer)
      await transaction?.commit()
      report(role, 'ok', ...values)
    } catch (error) {
      report(role, 'error', describe(error))
      await transaction?.abort()
    }
  }
}

/** @param {Library} library */
export function runRoles(library) {
  for (const role of plan.roles) {
    const id = `${plan.name}.${role}`
    const running = ['plain', 'idempotent', 'transactional'].includes(role)
      ? produce(library, role, id)
      : library.consume(role, id, (value) => report(role, 'ok', String(value)))
    void running.catch(describe).then((reason) => report(role, 'stopped', reason))
  }
}
