import type { Command } from 'commander'
import { clusterCommand, type Run } from './command.ts'

const actions = () => import('./topic-actions.ts')

export function addTopicCommands(program: Command, run: Run): void {
  const topic = program.command('topic').description('create, list, describe, alter and delete topics')

  clusterCommand(topic, 'describe', "show a topic's configuration and partitions")
    .argument('<topic>', 'name of the topic')
    .action((name: string, _flags: unknown, command: Command) => run(command, async (context) => (await actions()).describe(context, name)))
}
