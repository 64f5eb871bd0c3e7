import { type Command, Option } from 'commander'
import { parseDuration } from '../option-parsers.ts'
import { clusterCommand, type Run } from './command.ts'
import type { WaitFlags } from './wait.ts'

/** The value is `true` without a duration. */
export function waitOption(description: string): Option {
  return new Option('--wait [duration]', `${description}, without a time limit unless one is given`).argParser(parseDuration)
}

export function addHealthCommand(program: Command, run: Run): void {
  clusterCommand(program, 'health', 'check the quorum, brokers and partitions; exit with 2 and name the causes if unhealthy')
    .addOption(waitOption('wait until the cluster is healthy'))
    .action((flags: WaitFlags, command: Command) =>
      run(command, async (context) => (await import('./health-actions.ts')).health(context, flags)),
    )
}
