// @tier integration
// The directory lock between pid namespaces, as between containers, and on a full disk. Needs Linux user namespaces.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'
import { removeDirectory, temporaryDirectory } from '../rig/processes.mjs'
import { assertRefused, singleNode } from './single-node.mjs'

const namespaces = ['--user', '--map-root-user', '--pid', '--mount-proc', '--fork', '--kill-child']
const skip = spawnSync('unshare', [...namespaces, 'true']).status !== 0 && 'needs unshare and user namespaces'

test('a node excludes a node in another pid namespace, until it is killed', { skip }, async (t) => {
  const { node: first, directory } = await singleNode(t)
  const { node: second } = await singleNode(t, directory)
  for (const node of [first, second]) node.startedBy = ['unshare', ...namespaces]
  await first.restart()
  await assertRefused(second)
  process.kill(Number(readFileSync(`/proc/${first.pid}/task/${first.pid}/children`, 'utf8')), 'SIGKILL')
  await first.waitDown()
  await second.restart()
})

test('a directory on a disk without a free block can be locked', { skip }, (t) => {
  const directory = temporaryDirectory('full')
  t.after(() => removeDirectory(directory))
  const program = `
    import assert from 'node:assert/strict'
    import { writeFileSync } from 'node:fs'
    import { lockFile } from ${JSON.stringify(pathToFileURL(join(dist, 'node', 'system', 'directory-lock.js')).href)}
    assert.throws(() => writeFileSync('filler', Buffer.alloc(1 << 20)), { code: 'ENOSPC' })
    lockFile('.lock')
    assert.throws(() => lockFile('.lock'), { code: 'EAGAIN' })`
  const script = 'mount -t tmpfs -o size=64k tmpfs "$0" && cd "$0" && "$1" --input-type=module -e "$2"'
  const { status, stderr } = spawnSync('unshare', [...namespaces, 'sh', '-c', script, directory, process.execPath, program], {
    encoding: 'utf8',
  })
  assert.equal(status, 0, stderr)
})
