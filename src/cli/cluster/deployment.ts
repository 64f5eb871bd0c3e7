// Shared by the commands that change the directory of `odradek deploy init`.
import { dirname, join } from 'node:path'
import { describeCluster } from '../../admin/cluster.ts'
import { DiskError } from '../../base/ports.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Millis } from '../../base/units.ts'
import { StartProblem } from '../../node/exit-codes.ts'
import { type FileLock, lockFile } from '../../node/system/directory-lock.ts'
import { systemErrorText } from '../../node/system/file-errors.ts'
import { pathExists } from '../../node/system/files.ts'
import { adminFolderName, type ClusterDescription, readDescription } from '../deploy/description.ts'
import { CommandError, type Context } from './context.ts'
import { waitFor } from './wait.ts'

export interface DeploymentFlags {
  readonly cluster: string
}

const lockWaitMs: Millis = 60_000

/**
 * Runs `change` while no other command changes the directory. `change` must read the files itself. It is synchronous, so that no command
 * holds the lock while it waits for a node or a user.
 */
export async function withClusterLock<T>(context: Context, { cluster }: DeploymentFlags, change: () => T): Promise<T> {
  const tryLock = (): FileLock | null => {
    try {
      return lockFile(join(cluster, adminFolderName, '.lock'))
    } catch (error) {
      if (error instanceof DiskError && error.code === 'EAGAIN') return null
      if (error instanceof DiskError)
        throw new CommandError(`This command must change ${cluster}, but cannot write there (${error.message}).`)
      throw error
    }
  }
  const busy = `Another command is changing ${cluster}.`
  const lock = await waitFor(
    context,
    { wait: lockWaitMs },
    () => Promise.resolve(tryLock()),
    (it) => (it === null ? busy : null),
  )
  if (lock === null) throw new CommandError(`${busy} Run this command again when that one has ended.`)
  try {
    return change()
  } finally {
    lock.release()
  }
}

export async function checkClusterId(context: Context, flags: DeploymentFlags, description: ClusterDescription): Promise<void> {
  const { clusterId } = await describeCluster(context.client)
  if (clusterId === description.clusterId) return
  const remedy = 'Check --cluster, --bootstrap-server and ODRADEK_BOOTSTRAP_SERVER.'
  throw new CommandError(
    `${flags.cluster} describes cluster ${description.clusterId}, but the brokers belong to cluster ${clusterId}. ${remedy}`,
  )
}

/**
 * The directory that holds the client configuration, and ./cluster. The user has named neither, so one that cannot be read must not stop a
 * command.
 */
export function usualDirectories(context: Pick<Context, 'flags' | 'note'>): string[] {
  const { commandConfig } = context.flags
  return [...new Set([...(commandConfig ? [join(dirname(commandConfig), '..')] : []), 'cluster'])].filter((directory) => {
    const path = join(directory, adminFolderName, 'cluster.json')
    try {
      if (!pathExists(path)) return false
      readDescription(path)
      return true
    } catch (error) {
      const problem = error instanceof StartProblem ? error.message : systemErrorText(error)
      if (problem === null) throw error
      context.note(`Ignoring ${directory}. ${problem}`)
      return false
    }
  })
}

/** A command to advise, for the same directory. */
export function deploymentLine({ cluster }: DeploymentFlags, command: string, ...args: readonly string[]): string {
  return ['odradek', command, ...[...args, '--cluster', cluster].map((it) => shellQuoted(it))].join(' ')
}
