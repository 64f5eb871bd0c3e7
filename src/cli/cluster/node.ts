import type { Command } from 'commander'
import type { NodeId } from '../../base/units.ts'
import { parseDuration, parseNodeId } from '../option-parsers.ts'
import { clusterCommand, dryRunOption, partitionsCommand, type Run, yesOption } from './command.ts'
import { waitOption } from './health.ts'
import type { DrainFlags } from './node-actions.ts'
import type { MoveFlags } from './node-directories.ts'
import { moveOptions, rackOption } from './rebalance.ts'
import type { WaitFlags } from './wait.ts'

const actions = () => import('./node-actions.ts')
const directories = () => import('./node-directories.ts')

export function addNodeCommands(program: Command, run: Run): void {
  const node = program.command('node').description('list, drain and remove brokers')

  clusterCommand(node, 'list', 'show each broker, its load, and whether it is safe to stop').action((_flags: unknown, command: Command) =>
    run(command, async (context) => (await actions()).list(context)),
  )

  const drain = clusterCommand(node, 'drain', 'move leadership off a broker before a restart; exit with 2 if stopping it is not safe')
    .argument('<id>', 'id of the broker', parseNodeId)
    .addOption(waitOption('wait until stopping the broker is safe').conflicts('replicas'))
    .option('--hold', 'keep leadership off the broker, through restarts, until "node undrain"')
    .option('--replicas', 'move every replica off the broker, in order to remove it')
    .action((id: NodeId, flags: DrainFlags, command: Command) =>
      run(command, async (context) => (await actions()).drain(context, id, flags)),
    )
  for (const option of [rackOption(), ...moveOptions()]) drain.addOption(option)

  clusterCommand(node, 'undrain', 'end the maintenance of a broker, and give it back its leaderships')
    .argument('<id>', 'id of the broker', parseNodeId)
    .action((id: NodeId, _flags: unknown, command: Command) => run(command, async (context) => (await actions()).undrain(context, id)))

  clusterCommand(node, 'wait-in-sync', 'wait until a broker is in all its ISRs, and give it back its leaderships')
    .argument('<id>', 'id of the node', parseNodeId)
    .option('--wait <duration>', 'exit with 2 after this time; by default there is no limit', parseDuration)
    .action((id: NodeId, flags: WaitFlags, command: Command) =>
      run(command, async (context) => (await actions()).waitInSync(context, id, flags)),
    )

  clusterCommand(node, 'log-dirs', 'show the replicas in each log directory of a broker')
    .argument('<id>', 'id of the broker', parseNodeId)
    .action((id: NodeId, _flags: unknown, command: Command) => run(command, async (context) => (await directories()).list(context, id)))

  partitionsCommand(node, 'move-replicas', 'start to move replicas between the log directories of a broker')
    .argument('<id>', 'id of the broker', parseNodeId)
    .option('--from <path>', 'only the replicas in this log directory')
    .requiredOption('--to <path>', 'the new log directory')
    .addOption(dryRunOption())
    .action((id: NodeId, flags: MoveFlags, command: Command) =>
      run(command, async (context) => (await directories()).move(context, id, flags)),
    )

  clusterCommand(node, 'remove', 'unregister a broker that is stopped and has no replicas')
    .argument('<id>', 'id of the broker', parseNodeId)
    .addOption(yesOption())
    .action((id: NodeId, _flags: unknown, command: Command) => run(command, async (context) => (await actions()).remove(context, id)))
}
