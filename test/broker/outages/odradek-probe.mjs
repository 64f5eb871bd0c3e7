// Producers and group consumers of odradek/client that report their progress. clients.mjs defines the argument and the output.
// A producer does not wait for acknowledgements, so a fault meets many pending sends. A rejected send ends the probe, and fails the run.
import { connect } from 'odradek/client'

const { bootstrap, partitions, intervalMs, clients } = JSON.parse(process.argv[2] ?? '')
const report = (line) => void process.stdout.write(`${line}\n`)

for (const { name, group } of clients) {
  const client = await connect({ bootstrapServers: bootstrap })
  client.consume({ group, topics: [name] }, ({ partition, offset }) => report(`${name} read ${partition} ${offset}`))
  let sequence = 0
  setInterval(() => {
    for (let partition = 0; partition < partitions; partition += 1) {
      const value = `${name} write ${partition} ${sequence} ${Date.now()}`
      void client.send(name, { partition, value }).then(() => report(value))
    }
    sequence += 1
  }, intervalMs)
}
