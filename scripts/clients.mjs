// npm run clients: runs the tested clients through broker faults, and prints the table of docs/reference/compatibility.md (test/broker/clients).
// Results and logs stay in .build/clients, so the table can be measured in parts.
// Exit status: 1 if a client other than plain kafkajs lost a record on Odradek, or a measurement could not run.
import { prepare } from './prepare.mjs'

if (process.env.ODRADEK_DIST === undefined) prepare()
// Nothing is timed, so the JVMs get the flags of tests, which need less CPU.
process.env.ODRADEK_TIER ??= 'full'
// Imported late, because they need the dependencies and the build.
const { Command, Option } = await import('commander')
const { clients } = await import('../test/broker/clients/application.mjs')
const { faults, measureClients, missingPrerequisite } = await import('../test/broker/clients/measure.mjs')
const { directoryOf, formatTable, saveResult, summarize } = await import('../test/broker/clients/table.mjs')
const { implementations } = await import('../test/broker/outages/table.mjs')
const { without } = await import('../test/rig/peers.mjs')

const anyOf = (flags, description, table) => new Option(flags, description).choices(Object.keys(table)).default(Object.keys(table))
const command = new Command('npm run clients --')
  .addOption(anyOf('--cluster <names...>', 'the implementations to measure', implementations))
  .addOption(anyOf('--client <names...>', 'the clients to run', clients))
  .addOption(anyOf('--fault <names...>', 'the faults to inject', faults))
  .option('--watch <seconds>', 'a client that has not caught up this long after the fault is stalled', Number, 45)
  .option('--print', 'print the stored results without measuring')
  .parse()
const options = command.opts()
if (!(options.watch >= 15)) command.error('error: --watch must be at least 15 s')

if (!options.print) {
  const names = [...new Set(options.client)]
  const missing = missingPrerequisite(names) || (options.cluster.includes('kafka') && without('java'))
  if (missing !== false) command.error(`error: the measurement ${missing}`)
  for (const kind of options.cluster) {
    for (const fault of options.fault) {
      const results = await measureClients({ kind, fault, names, watchMs: options.watch * 1000, logDir: directoryOf(kind, fault) })
      for (const [client, outcomes] of Object.entries(results)) {
        if (Object.values(outcomes).some(({ state }) => state === 'not started')) process.exitCode = 1
        saveResult(kind, fault, client, outcomes)
        const records = Object.values(outcomes).reduce((sum, it) => sum + it.records, 0)
        process.stderr.write(`${kind}, ${fault}, ${client}, ${records} records: ${summarize(outcomes)}\n`)
        const hasLost = Object.values(outcomes).some(({ lost }) => lost.length > 0)
        if (kind === 'odradek' && hasLost && !clients[client].dropsRecords) process.exitCode = 1
      }
    }
  }
}
process.stdout.write(formatTable())
