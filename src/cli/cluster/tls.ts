import { type Command, Option } from 'commander'
import { parseDuration } from '../option-parsers.ts'
import { clusterCommand, deploymentCommand, type Run, yesOption } from './command.ts'
import { waitOption } from './health.ts'
import type { RenewFlags } from './tls-renew.ts'
import type { WaitFlags } from './wait.ts'

export function addTlsCommands(program: Command, run: Run): void {
  const tls = program.command('tls').description("show and renew the nodes' certificates")

  clusterCommand(tls, 'status', "show each node's certificate, trusted CAs and last failure; exit with 2 if a node has a problem")
    .addOption(waitOption('wait until no node has a problem'))
    .action((flags: WaitFlags, command: Command) =>
      run(command, async (context) => (await import('./tls-status.ts')).status(context, flags)),
    )

  deploymentCommand(tls, 'renew', 'write new certificates into the folders of "odradek init", or take a step of a CA change')
    .addOption(new Option('--new-ca <step>', "change the cluster's CA, in these three steps").choices(['trust', 'issue', 'finish']))
    .addOption(
      new Option('--wait <duration>', 'time limit for the nodes to load the previous step').argParser(parseDuration).default(30_000, '30s'),
    )
    .addOption(yesOption())
    .action((flags: RenewFlags, command: Command) =>
      run(command, async (context) => (await import('./tls-renew.ts')).renew(context, flags)),
    )
}
