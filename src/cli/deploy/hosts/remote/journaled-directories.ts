// Finds log directories that depend on their journal (log/journal/version-guard.ts). A release without a journal refuses them.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseBrokerDirectoryName } from '../../../../log/directory-names.ts'
import { metaPropertiesName } from '../../../../node/meta-properties-name.ts'
import type { Owner } from '../../files.ts'

export interface JournaledDirectory {
  readonly path: string
  readonly owner: Owner
}

/** Also searches the subdirectories of `odradek.server.brokers`. */
export function findJournaled(directories: readonly string[]): JournaledDirectory | undefined {
  const brokersIn = (path: string): readonly string[] =>
    readdirSync(path).flatMap((it) => (parseBrokerDirectoryName(it) === null ? [] : join(path, it)))
  return readEach([...directories, ...readEach(directories, brokersIn)], journaledAt)[0]
}

function journaledAt(path: string): readonly JournaledDirectory[] {
  const file = join(path, metaPropertiesName)
  const { uid, gid } = statSync(file)
  return /^\s*version\s*[:=]\s*J\s*$/m.test(readFileSync(file, 'latin1')) ? [{ path, owner: { uid, gid } }] : []
}

/** A missing or failed disk must not prevent a restart. The node reports it. */
function readEach<T>(paths: readonly string[], read: (path: string) => readonly T[]): readonly T[] {
  return paths.flatMap((path) => {
    try {
      return read(path)
    } catch {
      return []
    }
  })
}
