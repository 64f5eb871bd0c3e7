// In a mixed cluster with default timeouts, kill -9 of a partition leader or of the active controller, of either program, loses nothing.
// The other program then starts on the killed node's directories.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { without } from '../rig/peers.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

const options = { skip: without('java'), timeout: 600_000 }

for (const [first, second] of /** @type {const} */ ([
  ['kafka', 'odradek'],
  ['odradek', 'kafka'],
])) {
  test(`leaders of both programs are killed, and then the active controller, which runs ${first}`, options, (t) =>
    // A cluster that starts with one program has an active controller of that program.
    LoadedCluster.run(t, { kinds: [first, first, first] }, async (loaded) => {
      const { cluster } = loaded
      const controller = await cluster.activeController()
      const [one, other] = cluster.nodes.filter((node) => node !== controller)
      await loaded.swap(one, second)
      await loaded.kill(other, 'a leader', second)
      await loaded.kill(one, 'a leader', first)
      assert.equal((await cluster.activeController()).id, controller.id, 'the loss of a follower does not change the active controller')
      await loaded.kill(controller, 'the active controller', second)
    }),
  )
}
