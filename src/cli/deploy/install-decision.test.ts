import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classifyHost, type Disk, formatObstacle, type HostFacts, type Identity, updateObstacle } from './install-decision.ts'

interface Folder extends Identity {
  readonly isInitialVoter: boolean
  /** Folders of a later command have a higher one. */
  readonly revision: number
}

const first: Folder = { clusterId: 'a', nodeId: 1, directoryId: 'first', isInitialVoter: true, revision: 1 }
const folders: readonly Folder[] = [
  first,
  { ...first, revision: 2 },
  { ...first, nodeId: 2, directoryId: 'peer' },
  { ...first, nodeId: 2, directoryId: 'peer', revision: 5 },
  { ...first, directoryId: 'replacement', isInitialVoter: false, revision: 3 },
  { ...first, directoryId: 'second replacement', isInitialVoter: false, revision: 4 },
  { ...first, clusterId: 'b', directoryId: 'stranger', isInitialVoter: false, revision: 9 },
]

/** The manifest, the two disks, and every installation that has run on the host. */
interface Host {
  readonly manifest: Folder | null
  readonly metadata: Identity | null
  readonly data: Identity | null
  readonly haveRun: readonly (string | null)[]
}

function disksOf({ metadata, data }: Host): readonly Disk[] {
  return [
    { path: '/metadata', hasMetadata: true, identity: metadata },
    { path: '/data', hasMetadata: false, identity: data && { ...data, directoryId: 'its own id' } },
  ]
}

function factsOf({ manifest }: Host, folder: Folder): HostFacts {
  const revision = manifest !== null && folder.revision < manifest.revision ? 'older' : 'current'
  return { folder, isInitialVoter: folder.isInitialVoter, installed: manifest, revision, isForced: false }
}

function outcomeOf(host: Host, folder: Folder): string {
  const facts = factsOf(host, folder)
  const situation = classifyHost(facts)
  if (situation === 'not-installed') return formatObstacle(facts, disksOf(host))?.kind ?? 'format'
  return situation === 'other-cluster' ? situation : (updateObstacle(folder, disksOf(host))?.kind ?? situation)
}

/** Checks an installation against the truth, and returns the hosts that it can leave behind. */
function install(host: Host, folder: Folder, outcome: string): readonly Host[] {
  if (outcome !== 'format' && outcome !== 'update') return []
  for (const disk of [host.metadata, host.data])
    assert.ok(disk === null || (disk.clusterId === folder.clusterId && disk.nodeId === folder.nodeId), "another node's data is used")
  assert.ok(folder.revision >= (host.manifest?.revision ?? 0), 'an older folder has replaced a newer one')
  if (outcome === 'update') {
    assert.ok(host.metadata !== null && host.data !== null, 'a node continues without its data')
    return [{ ...host, manifest: folder }]
  }
  assert.ok(!host.haveRun.includes(folder.directoryId), 'a node that has run is formatted again')
  assert.ok(host.manifest === null || !folder.isInitialVoter, "a first voter's folder is installed on a second host")
  assert.equal(host.metadata?.directoryId ?? folder.directoryId, folder.directoryId, "a predecessor's votes are used")
  const interrupted = { ...host, metadata: folder, data: host.data ?? folder }
  assert.equal(outcomeOf(interrupted, folder), 'format', 'an interrupted installation cannot be repeated')
  const complete = { ...interrupted, manifest: folder, haveRun: [...host.haveRun, folder.directoryId] }
  assert.equal(outcomeOf(complete, folder), 'update')
  return [interrupted, complete]
}

test('no sequence of folders, interruptions and lost or swapped disks breaks the promise', () => {
  const hosts = new Map<string, Host>()
  const reach = (host: Host): unknown => hosts.has(JSON.stringify(host)) || hosts.set(JSON.stringify(host), host)
  reach({ manifest: null, metadata: null, data: null, haveRun: [] })
  const outcomes = new Set<string>()
  for (const host of hosts.values()) {
    for (const folder of folders) {
      const outcome = outcomeOf(host, folder)
      outcomes.add(outcome)
      install(host, folder, outcome).forEach(reach)
    }
    reach({ ...host, metadata: null })
    for (const data of [null, { ...first, clusterId: 'c' }, { ...first, nodeId: 9 }]) reach({ ...host, data })
  }
  const refusals = ['data-missing', 'no-replacement', 'other-cluster', 'other-installation', 'other-node']
  assert.deepEqual(outcomes, new Set(['format', 'update', 'outdated-folder', ...refusals]))
})

const installed: Host = { manifest: first, metadata: first, data: first, haveRun: ['first'] }

test("a newer folder replaces a node whose metadata disk is lost, and keeps the node's other disk", () => {
  const replacement = { ...first, directoryId: 'new', isInitialVoter: false, revision: 2 }
  assert.equal(outcomeOf({ ...installed, metadata: null }, replacement), 'format')
})

test('only --force installs a folder that is older or has diverged', () => {
  const situationOf = (revision: HostFacts['revision'], isForced: boolean) =>
    classifyHost({ ...factsOf(installed, first), revision, isForced })
  assert.deepEqual([situationOf('older', false), situationOf('diverged', false)], ['outdated-folder', 'diverged'])
  assert.deepEqual([situationOf('older', true), situationOf('diverged', true)], ['update', 'update'])
})
