import type { Command } from 'commander'
import { clusterCommand, type Run } from './command.ts'

export function addMigrateCheckCommand(migrate: Command, run: Run): void {
  clusterCommand(migrate, 'check', 'list what would block or change if Odradek replaced the nodes of a running Kafka cluster (read-only)')
    .option('--controller-config <file>', 'client properties file for dedicated controllers (default: that of --command-config)')
    .action((flags: { readonly controllerConfig?: string }, command: Command) =>
      run(command, async (context) => (await import('./migrate-check-action.ts')).migrateCheck(context, flags.controllerConfig)),
    )
}
