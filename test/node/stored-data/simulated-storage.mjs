// Copies the disks, znodes and bucket of a stopped simulated cluster into a fixture, and back. `ZooKeeperClient` is from the cluster's build.
import assert from 'node:assert/strict'
import { posix } from 'node:path'

export async function capture(world, ZooKeeperClient) {
  const znodes = world.ensemble === null ? [] : await world.run(znodesFrom(connect(world, ZooKeeperClient), '/kafka'), 60_000)
  const disks = [...world.nodes.values()].map(({ id, disk, config }) => ({
    id,
    files: Object.fromEntries([...new Set([config.metadataLogDir, ...config.logDirs])].flatMap((path) => filesFrom(disk, path))),
  }))
  const objects = [...(world.bucket?.objects ?? [])].map(([key, { bytes, modifiedAt }]) => ({
    key,
    data: bytes.toString('base64'),
    modifiedAt,
  }))
  return { znodes, disks, objects }
}

export async function restore(world, ZooKeeperClient, { znodes, disks, objects = [] }) {
  if (world.ensemble !== null) await world.run(restoreZnodes(connect(world, ZooKeeperClient), znodes), 60_000)
  for (const { id, files } of disks) restoreDisk(world.node(id).disk, files)
  for (const { key, data, modifiedAt } of objects) world.bucket.objects.set(key, { bytes: Buffer.from(data, 'base64'), modifiedAt })
}

function connect(world, ZooKeeperClient) {
  const zookeeper = new ZooKeeperClient(world.clientPorts(), { connect: world.ensemble.connect, sessionTimeoutMs: 1500 })
  zookeeper.start({ onSession: () => {}, onWatch: () => {} })
  return zookeeper
}

/** Parents come before their children. */
async function znodesFrom(zookeeper, path) {
  const { data, stat } = await zookeeper.get(path)
  assert.equal(stat.ephemeralOwner, 0n, `the session that owns ${path} has ended`)
  const znodes = [{ path, data: data.toString('base64'), version: stat.version }]
  for (const child of await zookeeper.children(path)) znodes.push(...(await znodesFrom(zookeeper, `${path}/${child}`)))
  return znodes
}

function filesFrom(disk, path) {
  // The ballast is incompressible filler of a fixed size, which a node writes again.
  if (path.includes('ballast')) return []
  if (!disk.isDirectory(path)) return [[path, disk.readSmall(path).toString('base64')]]
  return disk.list(path).flatMap((name) => filesFrom(disk, `${path}/${name}`))
}

async function restoreZnodes(zookeeper, znodes) {
  for (const { path, data, version } of znodes) {
    const bytes = Buffer.from(data, 'base64')
    await zookeeper.create(path, bytes, 'persistent')
    // Conditional writes depend on the version, which only writes can raise.
    for (let i = 0; i < version; i++) await zookeeper.set(path, bytes, i)
  }
  await zookeeper.close()
}

function restoreDisk(disk, files) {
  for (const [path, content] of Object.entries(files)) {
    disk.makeDirectory(posix.dirname(path))
    disk.replaceSmallSync(path, Buffer.from(content, 'base64'))
  }
}
