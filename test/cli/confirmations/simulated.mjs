// The data of the rows that need failed brokers or a second site. Each test has its own simulated cluster.
import { addClusterCommands } from '../../../dist/cli/cluster/commands.js'
import { runCommand } from '../../../dist/cli/cluster/run.js'
import { batchOf, produceRaw } from '../../../dist/sim/cluster-requests.js'
import { bootstrapServersOf } from '../../../dist/sim/scenario/sites.js'
import { runCli } from '../../rig/cli.mjs'

/** Simulated time also passes while a command loads its code. */
const commandMsMax = 1_800_000

/** Turns a function that returns the `add`, `left` and `place` of one resource into a row's data. */
export function dataOf(counts, create) {
  const resources = new Map()
  return {
    counts,
    create: async (name, t) => void resources.set(name, await create(name, t)),
    add: (name, count) => resources.get(name).add(count),
    left: (name) => resources.get(name).left(),
    placeOf: (name) => resources.get(name).place,
    reset: (name) => void resources.delete(name),
  }
}

/** The cluster's time stands still while a question is open, so the test can advance it. `more` are further words of each command. */
export function placeIn(world, ...more) {
  const declare = (program, terminal) =>
    addClusterCommands(program, terminal, async (command, work) => {
      const simulated = { ports: world.clientPorts(), client: world.admin() }
      terminal.exit(await runCommand(terminal, command.opts(), (context) => work(Object.assign(context, simulated))))
    })
  return {
    start: (words, options) => runCli([...words, ...more, '-b', bootstrapServersOf(world).join()], { ...options, declare }),
    wait: (work) => world.run(work, commandMsMax),
  }
}

export function write(world, topic, count = 1) {
  return produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf(...Array(count).fill('x')))
}
