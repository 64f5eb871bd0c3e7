import { Argument, type Command, Option } from 'commander'
import { clusterCommand, dryRunOption, type Run } from './command.ts'
import type { ChangeFlags, EntityFlags } from './quota-actions.ts'

const actions = () => import('./quota-actions.ts')
const quotaNames = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'request_percentage',
  'controller_mutation_rate',
  'connection_creation_rate',
]

function entityCommand(quota: Command, name: string, description: string): Command {
  const clientOptions = ['user', 'defaultUser', 'clientId', 'defaultClientId']
  const options = [
    new Option('--user <name>', 'a user, without User:'),
    new Option('--default-user', 'each user without a quota of its own').conflicts('user'),
    new Option('--client-id <id>', 'a client id'),
    new Option('--default-client-id', 'each client id without a quota of its own').conflicts('clientId'),
    new Option('--ip <address>', 'an IP address').conflicts(clientOptions),
    new Option('--default-ip', 'each address without a quota of its own').conflicts(['ip', ...clientOptions]),
  ]
  const command = clusterCommand(quota, name, description)
  for (const option of options) command.addOption(option.helpGroup('Entity (a user, a client id, both, or an address):'))
  return command
}

export function addQuotaCommands(program: Command, run: Run): void {
  const quota = program.command('quota').description('list, set and delete client quotas')

  entityCommand(quota, 'list', 'list the quotas that match the options').action((flags: EntityFlags, command: Command) =>
    run(command, async (it) => (await actions()).list(it, flags)),
  )

  entityCommand(quota, 'set', 'set quotas, such as producer_byte_rate=10MB')
    .argument('<name=value...>', quotaNames.join(', '))
    .addOption(dryRunOption())
    .action((texts: string[], flags: ChangeFlags, command: Command) => run(command, async (it) => (await actions()).set(it, texts, flags)))

  entityCommand(quota, 'delete', 'delete quotas')
    .addArgument(new Argument('<name...>', 'the quotas').choices(quotaNames))
    .addOption(dryRunOption())
    .action((names: string[], flags: ChangeFlags, command: Command) =>
      run(command, async (it) => (await actions()).remove(it, names, flags)),
    )
}
