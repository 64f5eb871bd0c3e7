// Prepares the directories that a change adds to log.dirs. "storage format" would also format an old directory whose disk is not mounted.
import { randomBytes } from 'node:crypto'
import { chmodSync, lchownSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readProperties } from '../../../../node/properties-file.ts'
import { pathExists } from '../../../../node/system/files.ts'
import { replaceFile } from '../../files.ts'
import { asOwner } from '../../service.ts'

const identityName = 'meta.properties'
const isFormatted = (directory: string): boolean => pathExists(join(directory, identityName))

export function logDirectories(settings: string): readonly string[] {
  const paths =
    readProperties(settings)
      .findLast((it) => it.name === 'log.dirs')
      ?.value.split(',') ?? []
  return paths.filter((it) => it.trim() !== '').map((it) => resolve('/', it.trim()))
}

export function addedDirectories(before: string, after: string): readonly string[] {
  const present = logDirectories(before)
  return present.length === 0 ? [] : logDirectories(after).filter((it) => !present.includes(it))
}

/** A mistyped path must not be given to the service user, or fill the root disk. */
export function directoryProblems(added: readonly string[]): readonly string[] {
  return added.flatMap((path) => {
    if (isFormatted(path)) return []
    if (!pathExists(path)) return `The new log directory ${path} is missing. Mount its disk, or create it.`
    if (realpathSync(path) !== path) return `The new log directory ${path} is behind a symbolic link. Use ${realpathSync(path)}.`
    const isEmpty = readdirSync(path).every((it) => it === 'lost+found' || it.startsWith(`.${identityName}.`))
    return isEmpty ? [] : `The new log directory ${path} is not empty.`
  })
}

/** Each gets the owner and the identity of a present directory, and its own directory id. */
export function formatDirectories(added: readonly string[], before: string): void {
  const [problem] = directoryProblems(added)
  if (problem !== undefined) throw new Error(problem)
  for (const path of added.filter((it) => !isFormatted(it))) {
    const model = logDirectories(before).find(isFormatted)
    if (model === undefined) throw new Error(`Cannot add ${path}, because no log directory of this node is formatted. Check the mounts.`)
    const owner = statSync(model)
    lchownSync(path, owner.uid, owner.gid)
    asOwner(process.getuid?.() === 0 ? owner : null, () => {
      // The new directory has no journal to replay.
      const text = readFileSync(join(model, identityName), 'utf8').replace(/^version=J/m, 'version=1')
      const identity = text.match(/^(?:version|cluster\.id|node\.id)=.*/gm) ?? []
      // Kafka's ids never start with a dash.
      const id = randomBytes(16).toString('base64url').replace(/^-/, '_')
      chmodSync(path, 0o700)
      replaceFile(join(path, identityName), [...identity, `directory.id=${id}\n`].join('\n'))
    })
  }
}
