// Builds each released commit from the git history, once. The build uses this checkout's packages.
import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { buildOnce, root, runOrThrow } from './peers.mjs'

/** The commit of each release. */
export const releases = { '0.1.0': 'cbc5820', '0.2.0': '1d6797f', '0.3.0': '40a2c57', '0.4.0': '73750198' }

/** The value for a test's `skip` option. @param {string} commit @returns {false | string} */
export function withoutHistory(commit) {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root })
  return status === 0 ? false : `needs git, and commit ${commit} in the history; in a shallow clone, run: git fetch --unshallow`
}

/** The entry point of a released build. @param {string} commit */
export function releasedMain(commit) {
  const directory = buildOnce(`odradek-${commit}`, [join(root, 'package-lock.json')], (out) => {
    const archive = join(out, 'sources.tar')
    runOrThrow('git', ['archive', '-o', archive, commit, 'src', 'package.json', 'tsconfig.json'], { cwd: root })
    runOrThrow('tar', ['-xf', archive, '-C', out])
    symlinkSync(join(root, 'node_modules'), join(out, 'node_modules'))
    runOrThrow(join(root, 'node_modules', '.bin', 'tsc'), ['-p', out, '--noCheck', '--declaration', 'false', '--sourceMap', 'false'])
  })
  return join(directory, 'dist', 'cli', 'main.js')
}
