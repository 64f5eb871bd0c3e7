// Builds the released commit from the git history, once. The build uses this checkout's packages.
import { spawnSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { buildOnce, root, runOrThrow } from './peers.mjs'

export const releasedCommit = 'cbc5820'

/** The value for a test's `skip` option. @returns {false | string} */
export function withoutHistory() {
  const { status } = spawnSync('git', ['cat-file', '-e', `${releasedCommit}^{commit}`], { cwd: root })
  return status === 0 ? false : `needs git, and commit ${releasedCommit} in the history; in a shallow clone, run: git fetch --unshallow`
}

/** The entry point of the released build. */
export function releasedMain() {
  const directory = buildOnce(`odradek-${releasedCommit}`, [join(root, 'package-lock.json')], (out) => {
    const archive = join(out, 'sources.tar')
    runOrThrow('git', ['archive', '-o', archive, releasedCommit, 'src', 'package.json', 'tsconfig.json'], { cwd: root })
    runOrThrow('tar', ['-xf', archive, '-C', out])
    symlinkSync(join(root, 'node_modules'), join(out, 'node_modules'))
    runOrThrow(join(root, 'node_modules', '.bin', 'tsc'), ['-p', out, '--noCheck', '--declaration', 'false', '--sourceMap', 'false'])
  })
  return join(directory, 'dist', 'cli', 'main.js')
}
