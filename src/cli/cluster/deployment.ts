// Shared by the commands that change the directory of `odradek init`.
import { describeCluster } from '../../admin/cluster.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { ClusterDescription } from '../deploy/description.ts'
import { CommandError, type Context } from './context.ts'

export interface DeploymentFlags {
  readonly cluster: string
}

export async function checkClusterId(context: Context, flags: DeploymentFlags, description: ClusterDescription): Promise<void> {
  const { clusterId } = await describeCluster(context.client)
  if (clusterId === description.clusterId) return
  const remedy = 'Check --cluster, --bootstrap-server and ODRADEK_BOOTSTRAP_SERVER.'
  throw new CommandError(
    `${flags.cluster} describes cluster ${description.clusterId}, but the brokers belong to cluster ${clusterId}. ${remedy}`,
  )
}

/** A command to advise, for the same directory. */
export function deploymentLine({ cluster }: DeploymentFlags, command: string, ...args: readonly string[]): string {
  return ['odradek', command, ...[...args, '--cluster', cluster].map((it) => shellQuoted(it))].join(' ')
}
