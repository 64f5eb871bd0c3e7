import { listDirectories, moveToDirectory, planDirectoryMove } from '../../admin/replica-directories.ts'
import { nameOf, type PartitionScope } from '../../admin/topics.ts'
import type { NodeId } from '../../base/units.ts'
import { type Context, usageError } from './context.ts'
import { type Cell, counted, formatBytes, table } from './output.ts'

export interface MoveFlags extends PartitionScope {
  readonly from?: string
  readonly to: string
  readonly dryRun: boolean
}

export async function list(context: Context, id: NodeId): Promise<void> {
  const directories = await listDirectories(context.client, id)
  const rows = directories.flatMap(({ path, isOffline, replicas }): Cell[][] =>
    replicas.length === 0
      ? [[path, null, null, null, isOffline ? 'offline' : 'empty']]
      : replicas.map((it) => [
          path,
          it.topic,
          it.partition,
          formatBytes(it.sizeBytes),
          it.isFuture ? `copying, ${counted(it.offsetLag, 'offset')} behind` : 'current',
        ]),
  )
  context.print(directories, () => table(['DIRECTORY', 'TOPIC', 'PARTITION', 'SIZE', 'STATE'], rows))
}

export async function move(context: Context, id: NodeId, flags: MoveFlags): Promise<void> {
  const { to, dryRun } = flags
  if (flags.topic === undefined && flags.from === undefined) throw usageError('Select the replicas with --topic or --from.')
  const replicas = await planDirectoryMove(context.client, id, flags)
  const started = !dryRun && replicas.length > 0
  if (started) await moveToDirectory(context.client, id, replicas, to)
  context.print({ broker: id, to, replicas, started }, () =>
    replicas.length === 0
      ? [`Broker ${id} has no such replica outside ${to}.`]
      : replicas.map((it) => `${dryRun ? 'Would move' : 'Moving'} ${nameOf(it)} to ${to}.`),
  )
  if (started) context.note(`Follow the progress with: ${context.commandLine('node log-dirs', id)}`)
}
