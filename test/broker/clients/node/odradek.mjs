// The application of odradek/client. It sets no option, and never replaces a client, a consumer or a producer.
import { connect } from 'odradek/client'
import { plan, runRoles } from './roles.mjs'

const open = () => connect({ bootstrapServers: plan.bootstrap })

/** A consumer has no end of its own, so one that fails counts as stalled. */
async function consume(client, options, handler) {
  await client.consume(options, handler).ready
  await new Promise(() => {})
}

runRoles({
  async openProducer() {
    const client = await open()
    return (messages) => client.send(plan.produced, messages)
  },
  consume: async (onRecord) => consume(await open(), { group: plan.group, topics: [plan.input] }, onRecord),
  async copyExactlyOnce(onCommitted) {
    const client = await open()
    const copy = ({ value }, { send }) => send(plan.copied, { key: value, value })
    await Promise.all([
      consume(client, { group: plan.copyGroup, topics: [plan.input], exactlyOnce: true }, copy),
      // A handler returns before its transaction commits, so the output shows the progress.
      consume(client, { topics: [plan.copied], from: 'start' }, onCommitted),
    ])
  },
})
