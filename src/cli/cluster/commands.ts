import type { Command } from 'commander'
import { addAclCommands } from './acl.ts'
import type { Run } from './command.ts'
import { addCompletionCommands } from './completion.ts'
import { addConfigCommands } from './config.ts'
import { addDoctorCommand } from './doctor.ts'
import { addHealthCommand } from './health.ts'
import { addNodeCommands } from './node.ts'
import { addQuorumCommands } from './quorum.ts'
import { addRebalanceCommands } from './rebalance.ts'
import { addGroupCommands } from './group.ts'
import { addRecordCommands } from './records.ts'
import type { Terminal } from './terminal.ts'
import { addTopicCommands } from './topic.ts'
import { addUserCommands } from './user.ts'

export function runOn(terminal: Terminal): Run {
  return async (command, work) => {
    const { runCommand } = await import('./run.ts')
    terminal.exit(await runCommand(terminal, command.opts(), work))
  }
}

/** Adds the commands that work on a running cluster. The file of a noun only declares them, and imports its actions when one runs. */
export function addClusterCommands(program: Command, terminal: Terminal): void {
  const run = runOn(terminal)
  addTopicCommands(program, run)
  addRecordCommands(program, run)
  addGroupCommands(program, run)
  addConfigCommands(program, run)
  addAclCommands(program, run)
  addUserCommands(program, run)
  addHealthCommand(program, run)
  addNodeCommands(program, run)
  addRebalanceCommands(program, run)
  addQuorumCommands(program, run)
  addDoctorCommand(program, run)
  addCompletionCommands(program, terminal)
}
