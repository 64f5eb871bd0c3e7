import assert from 'node:assert/strict'
import { test } from 'node:test'
import { classifyNode, classifyRelease, type NodeFacts, unresolvedEdits } from './host-obstacles.ts'

const own = { clusterId: 'ours', nodeId: 1, directoryId: 'own' }

/** The life of a node, as the directory and the journal show it. `hasRun` is the truth. */
const lives = [
  { hasRun: false, isInitialVoter: true, isJoining: false, wasMember: false, isClusterUp: false },
  // The run that installed the cluster ended before it wrote the members.
  { hasRun: true, isInitialVoter: true, isJoining: false, wasMember: false, isClusterUp: true },
  { hasRun: true, isInitialVoter: true, isJoining: false, wasMember: true, isClusterUp: false },
  ...[true, false].flatMap((isClusterUp) =>
    // A replacement has the id of a member.
    [true, false].flatMap((wasMember) => [
      { hasRun: false, isInitialVoter: false, isJoining: true, wasMember, isClusterUp },
      { hasRun: true, isInitialVoter: false, isJoining: false, wasMember, isClusterUp },
    ]),
  ),
]
const contents = {
  own: { installed: own },
  empty: { installed: null },
  erased: { installed: null, isUninstalled: true },
  predecessor: { installed: { ...own, directoryId: 'earlier' } },
  stranger: { installed: { ...own, clusterId: 'theirs' } },
}

test('a host is changed only if it has the node, or if the node has never run and may use it', () => {
  const seen = new Set<string>()
  for (const { hasRun, ...life } of lives) {
    for (const [content, host] of Object.entries(contents)) {
      const facts: NodeFacts = { ...own, isUninstalled: false, ...life, ...host }
      const situation = classifyNode(facts)
      seen.add(`${content}: ${situation}`)
      const isFree = content === 'empty' || (content === 'predecessor' && life.isJoining)
      assert.equal(situation === 'new', !hasRun && isFree, JSON.stringify(facts))
    }
  }
  const expected = ['own: installed', 'empty: new', 'empty: lost', 'erased: uninstalled', 'stranger: other-cluster']
  assert.deepEqual(seen, new Set([...expected, 'predecessor: new', 'predecessor: other-node']))
})

/** Releases are their versions. `isSwitched` is the truth: an operator has installed the host's release by hand. */
interface World {
  readonly host: number
  readonly directory: number
  readonly lastRun: number
  readonly isUnfinished: boolean
  readonly isSwitched: boolean
}

const releaseOf = (version: number) => ({ name: `odradek-${version}`, digest: String(version) })

function situationIn({ host, directory, lastRun, isUnfinished }: World) {
  const [target, release] = [releaseOf(directory), releaseOf(lastRun)]
  const isNewer = directory > host
  return classifyRelease({ target, isNewer, isRequested: false, isPinned: true, lastRun: { release }, isLastRunUnfinished: isUnfinished })
}

test("an unchanged directory never undoes an operator's upgrade of a host, and no other run is refused", () => {
  const worlds = new Map<string, World>()
  const reach = (world: World): unknown => worlds.has(JSON.stringify(world)) || worlds.set(JSON.stringify(world), world)
  reach({ host: 2, directory: 2, lastRun: 2, isUnfinished: false, isSwitched: false })
  const seen = new Set<string>()
  for (const world of worlds.values()) {
    const { host, directory, lastRun, isUnfinished, isSwitched } = world
    for (const version of [1, 2, 3]) {
      reach({ ...world, directory: version })
      if (version !== host) reach({ ...world, host: version, isSwitched: true })
    }
    if (host === directory) continue
    const situation = situationIn(world)
    seen.add(situation)
    const isNothingAskedFor = directory === lastRun && !isUnfinished
    assert.equal(situation === 'switched-on-host', isSwitched && host > directory && isNothingAskedFor, JSON.stringify(world))
    if (situation === 'switched-on-host') continue
    reach({ ...world, lastRun: directory, isUnfinished: true })
    reach({ host: directory, directory, lastRun: directory, isUnfinished: false, isSwitched: false })
  }
  assert.deepEqual(seen, new Set(['upgrade', 'changed-in-directory', 'continued', 'switched-on-host']))
})

test('an older release needs a request if the directory names none, or if no run is recorded', () => {
  const facts = { target: releaseOf(1), isNewer: false, isRequested: false, isPinned: true, lastRun: null, isLastRunUnfinished: false }
  assert.equal(classifyRelease(facts), 'switched-on-host')
  assert.equal(classifyRelease({ ...facts, isPinned: false, lastRun: { release: null } }), 'switched-on-host')
  assert.equal(classifyRelease({ ...facts, isRequested: true }), 'requested')
})

test('edited settings need --keep-edits or --discard-edits, and edited files need --discard-edits', () => {
  const facts = { editedSettings: ['a'], differingFiles: ['node.pem'], hasSameRevision: true, keepsEdits: false, discardsEdits: false }
  assert.deepEqual(unresolvedEdits(facts), { settings: ['a'], files: ['node.pem'] })
  assert.deepEqual(unresolvedEdits({ ...facts, keepsEdits: true }), { settings: [], files: ['node.pem'] })
  assert.deepEqual(unresolvedEdits({ ...facts, discardsEdits: true }), { settings: [], files: [] })
  assert.deepEqual(unresolvedEdits({ ...facts, hasSameRevision: false }).files, [])
})
