import { type Command, InvalidArgumentError, Option } from 'commander'
import { ranges } from '../../client/arguments/values.ts'
import { integerParser, listOption, parsePartitions, parsePosition, parseRate } from '../option-parsers.ts'
import { allowLossOption, clusterCommand, dryRunOption, type Run, yesOption } from './command.ts'
import type { AlterFlags, CreateFlags, DeleteFlags, ListFlags } from './topic-actions.ts'
import type { DeleteRecordsFlags } from './topic-delete-records.ts'
import type { RestoreFlags } from './topic-restore.ts'

const actions = () => import('./topic-actions.ts')
const partitionCount = integerParser(...ranges.partitionCount)
const replicaCount = integerParser(...ranges.replicationFactor)

function parseAssignment(text: string): number[][] {
  if (!/^\d{1,9}(?: *[:,] *\d{1,9})*$/.test(text))
    throw new InvalidArgumentError('Expected broker ids, such as 1:2,2:3 for two partitions.')
  return text.split(',').map((replicas) => replicas.split(':').map(Number))
}

export function addTopicCommands(program: Command, run: Run): void {
  const topic = program.command('topic').description('create, list, describe, alter, delete and restore topics')

  clusterCommand(topic, 'create', 'create a topic')
    .argument('<name>', 'name of the new topic')
    .option('-p, --partitions <n>', "number of partitions (default: the brokers' num.partitions)", partitionCount)
    .option('-r, --replication-factor <n>', "replicas of each partition (default: the brokers' default.replication.factor)", replicaCount)
    .addOption(
      new Option('--replica-assignment <1:2,2:3,…>', 'broker ids of each partition, instead of the two counts')
        .argParser(parseAssignment)
        .conflicts(['partitions', 'replicationFactor']),
    )
    .addOption(listOption('-c, --config <name=value>', 'set a topic property, such as retention.ms=7d (repeatable)'))
    .option('--if-not-exists', 'succeed if the topic exists')
    .addOption(dryRunOption())
    .action((name: string, flags: CreateFlags, command: Command) => run(command, async (it) => (await actions()).create(it, name, flags)))

  clusterCommand(topic, 'list', 'list topics', ['table', 'json', 'name'])
    .option('--unhealthy', 'only topics with offline or under-replicated partitions')
    .option('--exclude-internal', 'omit internal topics, such as __consumer_offsets')
    .option('--queue-parts', 'also show the healthy timer and dead-letter topics of queues in the table')
    .action((flags: ListFlags, command: Command) => run(command, async (it) => (await actions()).list(it, flags)))

  clusterCommand(topic, 'describe', "show a topic's configuration, and the replicas, offsets and size of each partition")
    .argument('<topic>', 'name of the topic')
    .action((name: string, _flags: unknown, command: Command) => run(command, async (it) => (await actions()).describe(it, name)))

  clusterCommand(topic, 'alter', "change a topic's partitions, replication factor or configuration")
    .argument('<topic>', 'name of the topic')
    .option('-p, --partitions <n>', 'new number of partitions; keys then map to other partitions', partitionCount)
    .option('-r, --replication-factor <n>', 'new number of replicas of each partition; waits until they are in sync', replicaCount)
    .option('--throttle <rate>', 'limit the copying to new replicas to this many bytes per second and broker, such as 10MB', parseRate)
    .addOption(listOption('-c, --config <name=value>', 'set a topic property, such as retention.ms=7d (repeatable)'))
    .addOption(listOption('--delete-config <name>', 'return a topic property to its default (repeatable)'))
    .option('--if-exists', 'succeed if the topic does not exist')
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((name: string, flags: AlterFlags, command: Command) => run(command, async (it) => (await actions()).alter(it, name, flags)))

  clusterCommand(topic, 'delete', 'delete topics and their records; asks first')
    .argument('<topic...>', 'names of the topics')
    .option('--purge', 'erase the files at once, so that the topics cannot be restored; also for topics that are already deleted')
    .option('--if-exists', 'skip topics that do not exist')
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((names: string[], flags: DeleteFlags, command: Command) =>
      run(command, async (it) => (await actions()).remove(it, names, flags)),
    )

  clusterCommand(topic, 'delete-records', "delete a topic's records before an offset or a time; asks first")
    .argument('<topic>', 'name of the topic')
    .requiredOption('--before <position>', 'an offset, a time, an age such as 7d, -N to keep the last N offsets, or end', parsePosition)
    .option('-p, --partition <n,…>', 'partitions to delete from (repeatable; default: all)', parsePartitions)
    .addOption(dryRunOption())
    .addOption(allowLossOption())
    .addOption(yesOption())
    .action((name: string, flags: DeleteRecordsFlags, command: Command) =>
      run(command, async (it) => (await import('./topic-delete-records.ts')).removeRecords(it, name, flags)),
    )

  clusterCommand(
    topic,
    'restore',
    'restore a deleted topic with its records, settings and group offsets, or list the topics that can be restored',
  )
    .argument('[name]', 'name of the deleted topic; omit it for the list')
    .option('--id <id>', 'select one of several deleted topics of this name (default: the latest that has records)')
    .option('--as <name>', 'restore the topic under another name')
    .option('--keep-as <name>', 'replace an existing topic of the same name, and keep its records in a topic of this name')
    .option('--replace', 'delete an existing topic of the same name, with its records, in the same step; asks first in a terminal')
    .addOption(allowLossOption('accept the losses that a refusal names, such as incomplete:orders'))
    .addOption(listOption('-c, --config <name=value>', 'override a topic property (repeatable)'))
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((name: string | undefined, flags: RestoreFlags, command: Command) =>
      run(command, async (it) => (await import('./topic-restore.ts')).restore(it, name, flags)),
    )
}
