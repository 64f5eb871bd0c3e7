import type { Command } from 'commander'
import { clusterCommand, type Run } from './command.ts'
import { waitOption } from './health.ts'
import type { WaitFlags } from './wait.ts'

export function addTlsCommands(program: Command, run: Run): void {
  const tls = program.command('tls').description("show and renew the nodes' certificates")

  clusterCommand(tls, 'status', "show each node's certificate, trusted CAs and last failure; exit with 2 if a node has a problem")
    .addOption(waitOption('wait until no node has a problem'))
    .action((flags: WaitFlags, command: Command) =>
      run(command, async (context) => (await import('./tls-status.ts')).status(context, flags)),
    )
}
