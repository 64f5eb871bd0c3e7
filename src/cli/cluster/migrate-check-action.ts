import { checkMigration } from '../../admin/migration/check.ts'
import type { MigrationFinding } from '../../admin/migration/findings.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { readCommandConfig } from './command-config.ts'
import type { Context } from './context.ts'
import { counted } from './output.ts'

const levelWidth = 11

export async function migrateCheck(context: Context, controllerConfig: string | undefined): Promise<number> {
  const { client, signal, terminal } = context
  const controllerClient =
    controllerConfig === undefined
      ? client
      : context.newClient({ signal, security: readCommandConfig(controllerConfig, terminal.env, (it) => context.note(it)).security })
  const { clusterId, inspectedNodeIds, findings } = await checkMigration(client, controllerClient)
  const count = (level: MigrationFinding['level']): number => findings.filter((it) => it.level === level).length
  const [blockers, warnings, unchecked, notes] = [count('blocker'), count('warning'), count('unchecked'), count('note')]
  context.print({ clusterId, inspectedNodeIds, blockers, warnings, unchecked, notes, findings }, () => [
    ...findings.flatMap(({ level, nodeIds, message, remedy }) => [
      level.padEnd(levelWidth) + (nodeIds.length === 0 ? '' : `Node${nodeIds.length === 1 ? '' : 's'} ${nodeIds.join(', ')}: `) + message,
      ' '.repeat(levelWidth) + remedy,
    ]),
    `Cluster ${clusterId}, ${counted(inspectedNodeIds.length, 'node')} inspected: ` +
      `${counted(blockers, 'blocker')}, ${counted(warnings, 'warning')}, ${unchecked} unchecked, ${counted(notes, 'note')}.`,
    ...(unchecked > 0 ? ['An unchecked item can hide a blocker.'] : []),
  ])
  return blockers > 0 ? exitCodes.unhealthy : exitCodes.ok
}
