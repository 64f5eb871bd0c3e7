// `odradek deploy` and `odradek apply -f` refuse invalid input before they contact a host or a broker.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { runCli, spawnCli } from '../rig/cli.mjs'
import { freePorts, temporaryDirectory } from '../rig/processes.mjs'

const directory = temporaryDirectory('invalid-input')
const [bin, cluster, file, loginMark] = ['bin', 'cluster', 'resources.yaml', 'login'].map((it) => join(directory, it))
const description = join(cluster, 'admin', 'cluster.json')

function clusterFiles() {
  const paths = readdirSync(cluster, { recursive: true }).map((it) => join(cluster, String(it)))
  return paths.map((it) => [it, statSync(it).isFile() ? readFileSync(it, 'latin1') : null])
}

/** Status 64 must come without a login. The cluster directory must never change. */
async function assertEnds(words, expected, pattern) {
  rmSync(loginMark, { force: true })
  const files = clusterFiles()
  const { status, stderr } = await runCli(words, { env: { PATH: bin, LOGIN_MARK: loginMark } })
  assert.match(stderr, pattern)
  assert.deepEqual({ status, hasTriedLogin: existsSync(loginMark) }, { status: expected, hasTriedLogin: expected !== 64 })
  assert.deepEqual(clusterFiles(), files)
}

async function assertDeployEnds(flags, expected, pattern) {
  for (const mode of ['--yes', '--dry-run']) await assertEnds(['deploy', '--cluster', cluster, mode, ...flags], expected, pattern)
}

/** Edits cluster.json until the end of the test. */
function editSettings(t, settings) {
  const text = readFileSync(description, 'utf8')
  t.after(() => writeFileSync(description, text))
  const json = JSON.parse(text)
  writeFileSync(description, JSON.stringify({ ...json, settings: { ...json.settings, ...settings } }, null, 2))
}

describe('if no host responds', { skip: process.platform === 'win32' && 'the fake ssh is a shell script' }, () => {
  before(async () => {
    mkdirSync(bin)
    writeFileSync(join(bin, 'ssh'), '#!/bin/sh\n: > "$LOGIN_MARK"\necho "Connection refused" >&2\nexit 255\n', { mode: 0o755 })
    const { status, stderr } = await spawnCli(['deploy', 'init', '--hosts', '127.0.0.1', '--out', cluster])
    assert.equal(status, 0, stderr)
  })

  test('deploy exits with 64 for an invalid flag', async () => {
    await assertDeployEnds(['--set', 'log.retention.ms=abc'], 64, /--set: log\.retention\.ms .*\nNothing was changed/)
    await assertDeployEnds(['--set', 'log.retention.hour=1'], 64, /did you mean log\.retention\.hours/)
    await assertDeployEnds(['--set', 'log.retention.ms'], 64, /--set needs NAME=VALUE/)
    await assertDeployEnds(['--unset', 'a b'], 64, /--unset needs the name/)
    await assertDeployEnds(['--unset', 'listeners'], 64, /cannot change listeners/)
    await assertDeployEnds(['--set', 'num.partitions=2', '--unset', 'num.partitions'], 64, /Both --set and --unset/)
    await assertDeployEnds(['--archive', join(directory, 'missing.tar.gz')], 64, /missing\.tar\.gz/)
  })

  test('deploy exits with 64 for an invalid value in cluster.json, unless the command does not apply it', async (t) => {
    editSettings(t, { 'num.partitions': 'abc' })
    await assertDeployEnds([], 64, /cluster\.json:\d+: num\.partitions /)
    await assertDeployEnds(['--set', 'num.partitions=2'], 1, /Could not reach/)
    await assertDeployEnds(['--unset', 'num.partitions'], 1, /Could not reach/)
    await assertDeployEnds(['--keep-edits'], 1, /Could not reach/)
    for (const command of ['rollback', 'history']) await assertEnds(['deploy', command, '--cluster', cluster], 1, /Could not reach/)
  })

  test('deploy exits with 1 for an unknown name, and for a misspelled one that the hosts may already have', async (t) => {
    await assertDeployEnds(['--set', 'bad.key=1'], 1, /Could not reach/)
    editSettings(t, { 'log.retention.hour': '1' })
    await assertDeployEnds([], 1, /Could not reach/)
  })

  test('apply -f exits with 64 for an invalid file, also with --ssh', async () => {
    const [closedPort] = await freePorts(1)
    const invalid = {
      'topics: { a: { config: { retention.ms: abc } } }': /yaml:1: .*retention\.ms/,
      'cluster: { config: { log.retention.hour: 1 } }': /yaml:1: .*log\.retention\.hours/,
      'topics: { __consumer_offsets: {} }': /yaml:1: Topic __consumer_offsets is internal/,
    }
    const apply = ['apply', '-f', file, '-b', `127.0.0.1:${closedPort}`]
    for (const [text, pattern] of Object.entries(invalid)) {
      writeFileSync(file, text)
      for (const route of [[], ['--ssh', '127.0.0.1']])
        for (const mode of ['--yes', '--dry-run']) await assertEnds([...apply, mode, ...route], 64, pattern)
    }
    writeFileSync(file, 'topics: { a: {} }')
    await assertEnds([...apply, '--yes', '--ssh', '127.0.0.1'], 1, /No host of --ssh is reachable/)
  })
})
