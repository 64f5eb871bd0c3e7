import { connect } from 'odradek/client'
import { plan, runRoles } from './roles.mjs'

const config = plan.login && {
  'security.protocol': 'SASL_SSL',
  'ssl.ca.location': plan.login.authority,
  'sasl.mechanism': 'PLAIN',
  'sasl.username': plan.login.username,
  'sasl.password': plan.login.password,
}
const open = () => connect({ bootstrapServers: plan.bootstrap, config })

runRoles({
  openProducer: open,
  transact: (client, id, write) => client.transaction(write, { id }),
  send: (sender, message) => sender.send(plan.produced, message),
  async consume(role, group, onValue) {
    const client = await open()
    await client.consume({ topics: [plan.input], ...(role === 'kip848' && { group }) }, ({ value }) => onValue(value)).ready
    // A consumer has no end of its own, so one that fails counts as stalled.
    await new Promise(() => {})
  },
})
