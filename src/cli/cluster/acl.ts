import { type Command, Option } from 'commander'
import { listOption } from '../option-parsers.ts'
import type { AclFlags } from './acl-actions.ts'
import { clusterCommand, dryRunOption, type Run, yesOption } from './command.ts'

const actions = () => import('./acl-actions.ts')

/** Except for --queue, the options have the names of kafka-acls.sh. */
function aclCommand(acl: Command, name: 'list' | 'create' | 'delete', description: string): Command {
  const isFilter = name !== 'create'
  const patternType = new Option('--resource-pattern-type <type>', 'how resource names are compared')
    .choices(isFilter ? ['literal', 'prefixed', 'match', 'any'] : ['literal', 'prefixed'])
    .default({ list: 'match', create: 'literal', delete: undefined }[name])
  if (name === 'delete') patternType.description += '; literal by default if a resource is named'
  const command = clusterCommand(acl, name, description)
  if (isFilter) command.addOption(listOption('--principal <User:name>', 'a principal, allowed or denied (repeatable)'))
  return command
    .addOption(listOption('--allow-principal <User:name>', 'an allowed user, or Group:name (repeatable)'))
    .addOption(listOption('--deny-principal <User:name>', 'a denied principal (repeatable)'))
    .addOption(listOption('--allow-host <address>', 'IP address or CIDR range of the allowed principals (repeatable; default: all)'))
    .addOption(listOption('--deny-host <address>', 'IP address or CIDR range of the denied principals (repeatable; default: all)'))
    .addOption(listOption('--operation <name>', 'such as read, write or describe-configs (repeatable; default: all)'))
    .option('--producer', 'write, describe and create on the topics; write and describe on the transactional ids')
    .option('--consumer', 'read and describe on the topics; read on the groups')
    .addOption(listOption('--topic <topic>', "a topic, or '*' (repeatable)"))
    .addOption(listOption('--group <group>', "a group, or '*' (repeatable)"))
    .addOption(listOption('--queue <queue>', "a queue's topic and group, which cover its parts on Odradek brokers (repeatable)"))
    .addOption(listOption('--transactional-id <id>', "a transactional id, or '*' (repeatable)"))
    .addOption(listOption('--delegation-token <id>', "a delegation token, or '*' (repeatable)"))
    .addOption(listOption('--user-principal <User:name>', 'a user as the owner of delegation tokens (repeatable)'))
    .option('--cluster', 'the cluster')
    .addOption(patternType)
}

export function addAclCommands(program: Command, run: Run): void {
  const acl = program.command('acl').description('list, create and delete ACLs')

  aclCommand(acl, 'list', 'list the ACLs that match the options').action((flags: AclFlags, command: Command) =>
    run(command, async (it) => (await actions()).list(it, flags)),
  )

  aclCommand(acl, 'create', 'create an ACL for each combination of principal, host, operation and resource')
    .addOption(dryRunOption())
    .action((flags: AclFlags, command: Command) => run(command, async (it) => (await actions()).create(it, flags)))

  aclCommand(acl, 'delete', 'delete the ACLs that match the options; asks first in a terminal')
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((flags: AclFlags, command: Command) => run(command, async (it) => (await actions()).remove(it, flags)))
}
