// npm run outages: measures how faults stall and slow stock clients, and prints the tables of docs/performance.md (test/broker/outages).
// Results and logs stay in .build/outages, so the table can be measured one row at a time.
// Exit status: 1 if an acknowledged record was lost, odradek/client duplicated, reordered or skipped one, or a measurement could not run.
import { prepare } from './prepare.mjs'

if (process.env.ODRADEK_DIST === undefined) prepare()
// Imported late, because they need the dependencies and the build.
const { Command, Option } = await import('commander')
const { libraries } = await import('../test/broker/outages/clients.mjs')
const { faults } = await import('../test/broker/outages/faults.mjs')
const { measureOutage, missingPrerequisite } = await import('../test/broker/outages/measure.mjs')
const { formatTables, implementations, profiles, saveResult } = await import('../test/broker/outages/table.mjs')

const anyOf = (flags, description, table) => new Option(flags, description).choices(Object.keys(table)).default(Object.keys(table))
const command = new Command('npm run outages --')
  .addOption(anyOf('--cluster <names...>', 'the implementations to measure', implementations))
  .addOption(anyOf('--client <names...>', 'the client libraries to run', libraries))
  .addOption(anyOf('--fault <names...>', 'the faults to inject', faults))
  .option('--steady <seconds>', 'end a run when all clients have made steady progress for this long', Number, 8)
  .option('--watch <seconds>', 'end a run this long after the fault at the latest; measuring latency takes 20 s', Number, 40)
  .option('--print', 'print the stored results without measuring')
  .parse()
const options = command.opts()
if (!(options.steady >= 2 && options.watch >= options.steady)) command.error('error: --steady must be from 2 s to the value of --watch')

if (!options.print) {
  const missing = missingPrerequisite()
  if (missing !== false) command.error(`error: the measurement ${missing}`)
  const plan = { names: [...new Set(options.client)], profiles, steadyMs: options.steady * 1000, watchMs: options.watch * 1000 }
  for (const kind of options.cluster) {
    for (const fault of options.fault) {
      const result = await measureOutage({ kind, fault, ...plan })
      saveResult(kind, fault, result)
      process.stderr.write(`${kind}, ${fault}: lost ${result.lost.length} of ${result.acknowledged} acknowledged records\n`)
      for (const violation of result.violations) process.stderr.write(`${kind}, ${fault}: ${violation}\n`)
      if (result.lost.length > 0 || result.violations.length > 0) process.exitCode = 1
    }
  }
}
process.stdout.write(formatTables())
