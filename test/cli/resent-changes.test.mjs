// @tier integration
// @seconds 3
// The commands and the Node API, when the controller refuses a change because its first attempt has succeeded.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { startCluster } from 'odradek/testing'
import { connectAdmin } from '../../dist/api/index.js'
import { cliFor } from '../rig/cli.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const note = /an earlier attempt may have taken effect/
let cluster
before(async () => {
  cluster = await startCluster({ topics: { call: { partitions: 1 } } })
})
after(() => cluster?.stop())

test('a command says that its refused change may have been applied', async () => {
  const cli = cliFor(cluster.bootstrapServers)
  const passwordFile = join(temporaryDirectory('resent'), 'password')
  writeFileSync(passwordFile, 'secret')
  await cli.ok(['user', 'create', 'alice', '--password-file', passwordFile])
  await cluster.dropNextResponse('AlterUserScramCredentials')
  const { status, stderr } = await cli.run('user delete alice --yes')
  assert.equal(status, 1)
  assert.match(stderr, note)
  assert.doesNotMatch((await cli.run('user delete alice --yes')).stderr, note)
})

test('only the call of the Node API that was repeated has the note', async () => {
  await using admin = await connectAdmin({ bootstrapServers: cluster.bootstrapServers })
  await cluster.dropNextResponse('CreatePartitions')
  await assert.rejects(admin.createPartitions('call', 2), { code: 'INVALID_PARTITIONS', message: note })
  await assert.rejects(admin.createPartitions('call', 2), (error) => error.code === 'INVALID_PARTITIONS' && !note.test(error.message))
})
