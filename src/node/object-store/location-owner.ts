// The files of a backup are private, so a run as root gives them to the location's owner. Each is changed through its descriptor and
// before it gets its name, so a crash leaves nothing that stops the owner.
import { constants, type Stats } from 'node:fs'
import { type FileHandle, lstat, mkdir, open, rename, rmdir, stat } from 'node:fs/promises'
import { messageOf } from '../../base/log-text.ts'
import { StoreError } from '../../base/object-store.ts'
import { nullIfMissing } from '../system/files.ts'

export type LocationOwner = Pick<Stats, 'uid' | 'gid' | 'mode'>

/** Also restores the group's rights in `mode` that the location has and root's umask has removed. */
export async function giveToOwner(file: FileHandle, mode: number, owner: LocationOwner): Promise<void> {
  const stats = await file.stat()
  const missingBits = mode & owner.mode & ~stats.mode & 0o070
  try {
    if (missingBits !== 0) await file.chmod((stats.mode & 0o7777) | missingBits)
    if (stats.uid !== owner.uid) await file.chown(owner.uid, owner.gid)
  } catch (error) {
    throw refusal(owner, messageOf(error))
  }
}

/** Leaves an existing directory as it is. `draft` is an unused path on the same file system. */
export async function createOwnedDirectory(path: string, draft: string, mode: number, owner: LocationOwner): Promise<void> {
  const existing = await lstat(path).catch(nullIfMissing)
  if (existing?.isSymbolicLink() === true && existing.uid !== 0 && (await stat(path)).uid !== owner.uid)
    throw refusal(owner, `${path} is a link to a directory of another user`)
  if (existing !== null) return
  await mkdir(draft, mode)
  try {
    const directory = await open(draft, constants.O_DIRECTORY | constants.O_NOFOLLOW)
    try {
      await giveToOwner(directory, mode, owner)
    } finally {
      await directory.close()
    }
    await rename(draft, path)
  } catch (error) {
    await rmdir(draft)
    // Another run may have created the directory.
    if (!['ENOTEMPTY', 'EEXIST'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}

function refusal({ uid }: LocationOwner, cause: string): StoreError {
  const remedy = `Run the command as that user, for example with sudo -u '#${uid}'.`
  return new StoreError('access-denied', `Root cannot give new files to user ${uid}, who owns the location: ${cause}. ${remedy}`)
}
