import { type Command, Option } from 'commander'
import { listOption, parseNodeId, parseRate } from '../option-parsers.ts'
import { clusterCommand, type Run, yesOption } from './command.ts'
import type { ApplyFlags, PlanFlags } from './rebalance-actions.ts'

const actions = () => import('./rebalance-actions.ts')

export function moveOptions(): Option[] {
  return [
    new Option('--throttle <rate>', 'limit the copying of each broker to this many bytes per second, such as 10MB').argParser(parseRate),
    new Option(
      '--detach',
      'start all moves at once, not in waves, and exit; "rebalance status" removes the throttle when they are complete',
    ),
    yesOption(),
  ]
}

export function rackOption(): Option {
  return new Option('--disable-rack-aware', "ignore the brokers' racks")
}

function scopeOptions(): Option[] {
  const parseIds = (text: string, before: readonly number[] = []): number[] => [...before, ...text.split(',').map(parseNodeId)]
  return [
    listOption('--topic <topic>', 'balance only this topic (repeatable)'),
    new Option('--exclude <id,…>', 'move all replicas off these brokers').argParser(parseIds),
    rackOption(),
  ]
}

export function addRebalanceCommands(program: Command, run: Run): void {
  const rebalance = program.command('rebalance').description('spread replicas and leaders evenly over the brokers')

  const plan = clusterCommand(rebalance, 'plan', 'show the moves that would balance the cluster, and change nothing')
    .option('--save <file>', 'write the plan in the JSON format of kafka-reassign-partitions')
    .action((flags: PlanFlags, command: Command) => run(command, async (context) => (await actions()).plan(context, flags)))
  for (const option of scopeOptions()) plan.addOption(option)

  const apply = clusterCommand(rebalance, 'apply', 'move replicas and wait for them; run it again to resume or to change the throttle')
    .argument('[file]', 'a saved plan; without it, a new plan is applied')
    .action((file: string | undefined, flags: ApplyFlags, command: Command) =>
      run(command, async (context) => (await actions()).apply(context, file, flags)),
    )
  for (const option of [...scopeOptions(), ...moveOptions()]) apply.addOption(option)

  clusterCommand(rebalance, 'status', 'show the ongoing moves, and remove the throttles of finished ones').action(
    (_flags: unknown, command: Command) => run(command, async (context) => (await actions()).status(context)),
  )

  clusterCommand(rebalance, 'cancel', 'cancel all ongoing moves and remove their throttles')
    .addOption(yesOption())
    .action((_flags: unknown, command: Command) => run(command, async (context) => (await actions()).cancel(context)))
}
