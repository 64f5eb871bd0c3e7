// Finds the files that were installed with this program.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { usageProblem } from '../../node/exit-codes.ts'
import { pathExists } from '../../node/system/files.ts'
import { compress } from './hosts/archive.ts'

const unitPath = 'deploy/systemd/odradek.service'

/** The root of the package or of the unpacked release archive. */
function rootOf(path: string): string {
  if (pathExists(join(path, unitPath))) return path
  if (dirname(path) === path) throw usageProblem(`This installation of Odradek lacks ${unitPath}. Install it again.`)
  return rootOf(dirname(path))
}

export function unitTemplate(mainPath: string): string {
  return readFileSync(join(rootOf(dirname(mainPath)), unitPath), 'utf8')
}

/** Packs the release that is running. Null if this program was not unpacked from a release archive. */
export function ownArchive(mainPath: string): Buffer | null {
  const root = rootOf(dirname(mainPath))
  if (!/^odradek-\d/.test(basename(root)) || !pathExists(join(root, 'bin/odradek'))) return null
  // Without the variable, macOS adds a file for the extended attributes of each file.
  const env = { ...process.env, COPYFILE_DISABLE: '1' }
  // An earlier run inside the release leaves a cluster's directory there, and its keys must not reach the hosts.
  const clusters = readdirSync(root).filter((it) => pathExists(join(root, it, 'admin/cluster.json')))
  const excluded = clusters.map((it) => `--exclude=${basename(root)}/${it}`)
  return compress(execFileSync('tar', ['-cf', '-', ...excluded, '-C', dirname(root), basename(root)], { env, maxBuffer: Infinity }))
}
