// Finds the files that were installed with this program.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { usageProblem } from '../../node/exit-codes.ts'

const unitPath = 'deploy/systemd/odradek.service'

/** The root of the package or of the unpacked release archive. */
function rootOf(path: string): string {
  if (existsSync(join(path, unitPath))) return path
  if (dirname(path) === path) throw usageProblem(`This installation of Odradek lacks ${unitPath}. Install it again.`)
  return rootOf(dirname(path))
}

export function unitTemplate(mainPath: string): string {
  return readFileSync(join(rootOf(dirname(mainPath)), unitPath), 'utf8')
}

/** Packs the release that is running. Null if this program was not unpacked from a release archive. */
export function ownArchive(mainPath: string): Buffer | null {
  const root = rootOf(dirname(mainPath))
  if (!/^odradek-\d/.test(basename(root)) || !existsSync(join(root, 'bin/odradek'))) return null
  // Without the variable, macOS adds a file for the extended attributes of each file.
  const env = { ...process.env, COPYFILE_DISABLE: '1' }
  return execFileSync('tar', ['-czf', '-', '-C', dirname(root), basename(root)], { env, maxBuffer: Infinity })
}
