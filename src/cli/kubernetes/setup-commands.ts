import type { Command } from 'commander'
import { ranges } from '../../client/arguments/values.ts'
import { allowLossOption, clusterCommand, type Run, yesOption } from '../cluster/command.ts'
import { integerParser, listOption, parseDuration } from '../option-parsers.ts'
import type { RackFlags } from './rack.ts'
import type { SetupApplyFlags, SetupFiles } from './setup-apply.ts'
import type { SetupTopicFlags, SetupWaitFlags } from './setup.ts'

const brokerCount = integerParser(...ranges.replicationFactor)

export function addSetupCommands(kubernetes: Command, run: Run): void {
  kubernetes
    .command('rack')
    .description("print a label of a Kubernetes node, as the rack of this pod's broker")
    .requiredOption('--node <name>', "the pod's Kubernetes node")
    .requiredOption('--label <key>', 'the label with the rack')
    .requiredOption('--cache <file>', 'stores the rack, for a start while the API server is down')
    .action((flags: RackFlags, command: Command) => run(command, async (it) => (await import('./rack.ts')).printRack(it, flags)))

  clusterCommand(kubernetes, 'apply', "wait for the pods, then apply the chart's topics, users and resources file")
    .requiredOption('--values <file>', "the chart's add-only topics and users, as the chart renders them")
    .option('--file <file>', 'a resources file, as for "odradek apply -f"')
    .requiredOption('--pods <n>', 'number of pods', brokerCount)
    .requiredOption('--default-replication-factor <n>', "the brokers' default.replication.factor", brokerCount)
    .requiredOption('--wait <duration>', 'time limit for the pods to start', parseDuration)
    .addOption(allowLossOption('let these topics and queues lose records; a refusal prints the names'))
    .addOption(yesOption())
    .action((flags: SetupApplyFlags & SetupFiles, command: Command) =>
      run(command, async (it) => (await import('./setup-apply.ts')).applyFiles(it, flags)),
    )

  // The chart of 0.8.0 runs these two with any pinned image, also this one.
  clusterCommand(kubernetes, 'wait', 'wait for a controller, and for enough brokers if one of the topics is missing')
    .argument('[topic...]', 'the topics to be created')
    .requiredOption('--pods <n>', 'number of pods', brokerCount)
    .requiredOption('--brokers <n>', 'largest replication factor of the topics', brokerCount)
    .requiredOption('--wait <duration>', 'time limit', parseDuration)
    .action((topics: string[], flags: SetupWaitFlags, command: Command) =>
      run(command, async (it) => (await import('./setup.ts')).awaitCluster(it, topics, flags)),
    )

  clusterCommand(kubernetes, 'create-topic', 'create a topic unless it exists, with no replica on a removed pod')
    .argument('<name>', 'name of the topic')
    .requiredOption('--pods <n>', 'number of pods', brokerCount)
    .option('--partitions <n>', 'number of partitions', integerParser(...ranges.partitionCount))
    .option('--replication-factor <n>', 'replicas of each partition', brokerCount)
    .addOption(listOption('--config <name=value>', 'set a topic property (repeatable)'))
    .action((name: string, flags: SetupTopicFlags, command: Command) =>
      run(command, async (it) => (await import('./setup.ts')).createTopicOnPods(it, name, flags)),
    )
}
