import { type Command, Option } from 'commander'
import { ranges } from '../../client/arguments/values.ts'
import { integerParser, listOption, parseRate, parseSize } from '../option-parsers.ts'
import { allowLossOption, clusterCommand, dryRunOption, type Run, yesOption } from './command.ts'
import type { BucketRestoreFlags } from './restore-action.ts'

/** The options that a restore from a backup has too. */
export function withRestoreOptions(command: Command): Command {
  return command
    .option('--throttle <rate>', 'limit of the bytes written per second, before replication, such as 50MB', parseRate)
    .option('--keep-free <size>', 'space to leave free on each disk (default: 10%, at most 2GiB)', parseSize)
    .option('--skip-space-check', 'start although the topics do not fit on the disks yet')
    .option('--skip-active-groups', 'restore although groups have members, and leave the offsets of those groups')
}

export function addRestoreCommand(tiering: Command, run: Run): void {
  withRestoreOptions(
    clusterCommand(
      tiering,
      'restore',
      `restore tiered topics from a lost cluster's bucket; repeat the command after an interruption. For a backup, use "backup restore"; for a deleted topic, "topic restore"`,
    ),
  )
    .argument('[name...]', 'names of the topics (default: all in the bucket)')
    .option('--from <url>', 's3://bucket/prefix, or a directory (default: the URL in --store-config)')
    .option('--store-config <file>', "properties file with the odradek.remote.storage.* settings, such as a broker's")
    .option('--cluster-id <id>', 'the old cluster, if the bucket holds several')
    .option('--id <id>', 'select one of several topics of the same name (default: the latest)')
    .option(
      '-r, --replication-factor <n>',
      'replicas of each partition (default: as before, at most one per broker)',
      integerParser(...ranges.replicationFactor),
    )
    .addOption(listOption('-c, --config <name=value>', 'override a topic property (repeatable)'))
    .option('--history <id>', 'restore the history that "tiering take-over" displaced, instead of the latest owner\'s')
    .option(
      '--lost-history <epoch>',
      'restore the history that partitions lost in or after this leader epoch',
      integerParser(0, 2 ** 31 - 1),
    )
    .addOption(allowLossOption('skip the missing or corrupt objects of these topics, each written as incomplete:TOPIC'))
    .addOption(
      new Option('--offsets-only', 'commit the group offsets that this cluster has lost, and restore no topic').conflicts([
        'clusterId',
        'id',
        'replicationFactor',
        'config',
        'lostHistory',
        'allowLoss',
      ]),
    )
    .addOption(listOption('--group <id>', 'with --offsets-only: restore this group, even if it has committed since the loss (repeatable)'))
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((names: string[], flags: BucketRestoreFlags, command: Command) =>
      run(command, async (it) => (await import('./restore-action.ts')).restore(it, names, flags)),
    )
}
