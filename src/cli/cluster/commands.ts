import { Argument, type Command } from 'commander'
import { addKubernetesCommands } from '../kubernetes/commands.ts'
import { addAclCommands } from './acl.ts'
import { addBackupCommands } from './backup.ts'
import { clusterCommand, type Run } from './command.ts'
import { addConfigCommands } from './config.ts'
import { addConnectionCommands } from './connection.ts'
import { addHealthCommand } from './health.ts'
import { addRecoverMetadataCommand } from './metadata.ts'
import { addMirrorCommands } from './mirror.ts'
import { addNodeCommands } from './node.ts'
import { addQueueCommands } from './queue.ts'
import { addQuorumCommands, addRecoverQuorumCommand } from './quorum.ts'
import { addRebalanceCommands } from './rebalance.ts'
import { addGroupCommands } from './group.ts'
import { addRecordCommands } from './records.ts'
import { addApplyCommand, addExportCommand } from './resources.ts'
import { addSchemaCommands } from './schema.ts'
import { addSetAsideCommands } from './set-aside.ts'
import { addTieringCommands } from './tiering.ts'
import { addTlsCommands } from './tls.ts'
import type { Terminal } from './terminal.ts'
import { addTopicCommands } from './topic.ts'
import { addQuotaCommands } from './quota.ts'
import { addTransactionCommands } from './transaction.ts'
import { addLeaderCommands } from './leader.ts'
import { addFeatureCommands } from './feature.ts'
import { addUserCommands } from './user.ts'

export function runOn(terminal: Terminal): Run {
  return async (command, work, checkInput) => {
    const { runCommand } = await import('./run.ts')
    terminal.exit(await runCommand(terminal, command.opts(), work, checkInput))
  }
}

/** Adds the commands that work on a running cluster. The file of a noun only declares them, and imports its actions when one runs. */
export function addClusterCommands(program: Command, terminal: Terminal, run = runOn(terminal)): void {
  addTopicCommands(program, run)
  addRecordCommands(program, run)
  addSchemaCommands(program, run)
  addGroupCommands(program, run)
  addQueueCommands(program, run)
  addConfigCommands(program, run)
  addAclCommands(program, run)
  addUserCommands(program, run)
  addQuotaCommands(program, run)
  addApplyCommand(program, run)
  addExportCommand(program, run)
  addHealthCommand(program, run)
  addNodeCommands(program, run)
  addTlsCommands(program, run)
  addRebalanceCommands(program, run)
  addMirrorCommands(program, run)
  addBackupCommands(program, run)
  addClusterWideCommands(program, run)
  addRecoverCommands(program, run)
  addTieringCommands(program, run)
  addDoctorCommand(program, run)
  addKubernetesCommands(program, run)
  addCompletionCommands(program, terminal)
}

function addClusterWideCommands(program: Command, run: Run): void {
  const cluster = program
    .command('cluster')
    .description('manage the metadata quorum, feature levels, leaders, transactions, connections and set-aside records')
  addQuorumCommands(cluster, run)
  addFeatureCommands(cluster, run)
  addLeaderCommands(cluster, run)
  addTransactionCommands(cluster, run)
  addConnectionCommands(cluster, run)
  addSetAsideCommands(cluster, run)
}

function addRecoverCommands(program: Command, run: Run): void {
  const recover = program
    .command('recover')
    .description('continue after the loss of the quorum, the metadata or the cluster directory. For a backup, use "backup restore"')
  addRecoverQuorumCommand(recover, run)
  addRecoverMetadataCommand(recover, run)
}

function addDoctorCommand(program: Command, run: Run): void {
  clusterCommand(program, 'doctor', 'dial every advertised address from this machine, and check for risky settings').action(
    (_flags: unknown, command: Command) => run(command, async (context) => (await import('./doctor-action.ts')).doctor(context)),
  )
}

function addCompletionCommands(program: Command, terminal: Terminal): void {
  const actions = () => import('./completion-actions.ts')
  program
    .command('completion')
    .description('print the completion script for a shell')
    .addArgument(new Argument('<shell>', 'the shell').choices(['bash', 'zsh', 'fish']))
    .action(async (shell: string) => (await actions()).printScript(shell, terminal))

  // The scripts call `odradek complete -- WORD...`.
  program
    .command('complete', { hidden: true })
    .argument('[word...]')
    .action(async (words: string[]) => {
      await (await actions()).printCandidates(program, words, terminal)
      terminal.exit(0)
    })
}
