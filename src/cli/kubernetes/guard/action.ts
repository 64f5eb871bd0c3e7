// The loop of "odradek kubernetes guard".
import { rmSync, writeFileSync } from 'node:fs'
import { isUp } from '../../../admin/health/cluster-state.ts'
import { readRollState } from '../../../admin/health/read-state.ts'
import { messageOf } from '../../../base/log-text.ts'
import type { Millis } from '../../../base/units.ts'
import type { Context } from '../../cluster/context.ts'
import { openContext } from '../../cluster/run.ts'
import { inClusterApi, KubernetesError } from '../api.ts'
import { Guard } from './guard.ts'

const intervalMs: Millis = 5_000

export interface GuardFlags {
  readonly render: string
  readonly readyFile: string
}

export async function runGuard(context: Context, name: string, { render, readyFile }: GuardFlags): Promise<void> {
  const { terminal, flags, signal } = context
  const guard = new Guard(inClusterApi(terminal.env), context.client.ports.clock, name, render)
  const connect = () => openContext(terminal, flags, signal)
  rmSync(readyFile, { force: true })
  let session = await connect()
  let lastMessage = ''
  try {
    for (;;) {
      const { client } = session
      const cluster = await readRollState(client).catch(messageOf)
      if (signal.aborted) return
      const { isDone, message } = await guard.reconcile(cluster).catch((error: unknown) => {
        if (!(error instanceof KubernetesError)) throw error
        return { isDone: false, message: error.message }
      })
      if (isDone) writeFileSync(readyFile, '')
      else rmSync(readyFile, { force: true })
      const line = isDone && typeof cluster === 'string' ? `${message} The guard cannot read the cluster. ${cluster}` : message
      if (line !== lastMessage) context.note(line)
      lastMessage = line
      // The certificate or the CA may have been replaced.
      if (typeof cluster === 'string' || !cluster.brokers.every(isUp)) {
        session.close()
        session = await connect()
      }
      await context.client.sleep(intervalMs)
    }
  } finally {
    session.close()
  }
}
