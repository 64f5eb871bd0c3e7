import { type Command, Option } from 'commander'
import type { Run } from './command.ts'
import type { CheckFlags } from './config-check-action.ts'

export function addConfigCheckCommand(config: Command, run: Run): void {
  config
    .command('check')
    .description("check a node's configuration as a start would, without starting it (offline)")
    .argument('[server.properties]', 'configuration file')
    .option('--from-env', 'apply KAFKA_* variables over the file', false)
    .option('--strict', 'fail on warnings too', false)
    .addOption(new Option('-o, --output <format>', 'output format').choices(['table', 'json']).default('table'))
    .action((file: string | undefined, flags: CheckFlags, command: Command) =>
      run(command, async (context) => (await import('./config-check-action.ts')).check(context, file, flags)),
    )
}
