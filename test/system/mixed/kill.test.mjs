// @tier integration, full
// @always lost records
// @seconds 130
// In a mixed cluster with default timeouts, kill -9 of the active controller or of a partition leader, of either program, loses nothing.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

const options = { skip: without('java'), timeout: 600_000 }

test('kill -9 of a leader and of the active controller of each program loses nothing, in a dynamic quorum', options, (t) =>
  LoadedCluster.run(t, { kinds: ['kafka', 'kafka', 'kafka'], dynamicQuorum: true }, async (loaded) => {
    const { cluster } = loaded
    await loaded.swap(cluster.node(1), 'odradek')
    // While the only node of one program is down, the other program has the active controller.
    await loaded.kill(cluster.node(1), 'a leader', 'odradek')
    await loaded.kill(await cluster.activeController(), 'the active controller', 'odradek')
    const lastKafka = cluster.nodes.find(({ kind }) => kind === 'kafka')
    await loaded.kill(lastKafka, 'a leader', 'kafka')
    await loaded.kill(await cluster.activeController(), 'the active controller', 'kafka')
    // This completes a rollback to Kafka.
    for (const node of cluster.nodes.filter(({ kind }) => kind === 'odradek')) await loaded.swap(node, 'kafka')
  }),
)

const variants = /** @type {const} */ ([
  ['kafka', 'odradek'],
  ['odradek', 'kafka'],
])

for (const [victim, other] of runsAllVariants ? variants : []) {
  test(`kill -9 of leaders of both programs, and of an active controller that runs ${victim}, loses nothing`, options, (t) =>
    LoadedCluster.run(t, { kinds: [victim, victim, victim] }, async (loaded) => {
      const { cluster } = loaded
      await loaded.swap(cluster.node(1), other)
      // While node 1 is down, one of the other two is the active controller. Both run the victim's program.
      await loaded.kill(cluster.node(1), 'a leader', other)
      await loaded.kill(await cluster.activeController(), 'the active controller', victim)

      const controller = await cluster.activeController()
      const leader = cluster.nodes.find((node) => node !== controller && node.kind === victim)
      // The other program recovers the killed node's directories.
      await loaded.kill(leader, 'a leader', other)
    }),
  )
}
