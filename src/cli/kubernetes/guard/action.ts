// The loop of "odradek kubernetes guard".
import { writeFileSync } from 'node:fs'
import { isUp } from '../../../admin/health/cluster-state.ts'
import { readRollState } from '../../../admin/health/read-state.ts'
import { messageOf } from '../../../base/log-text.ts'
import type { Millis } from '../../../base/units.ts'
import { removeFile } from '../../../node/system/files.ts'
import type { Context } from '../../cluster/context.ts'
import { openContext } from '../../cluster/run.ts'
import { inClusterApi, KubernetesError } from '../api.ts'
import { Guard, type GuardStatus } from './guard.ts'
import { Preflight } from './preflight.ts'

const intervalMs: Millis = 5_000

export interface GuardFlags {
  readonly render: string
  readonly readyFile: string
}

export async function runGuard(context: Context, name: string, { render, readyFile }: GuardFlags): Promise<void> {
  const { terminal, flags, signal } = context
  const api = inClusterApi(terminal.env)
  // An option would stop the guard of an older image, which the chart may still run.
  const allowLoss = terminal.env['ALLOW_LOSS']?.split(',') ?? []
  const preflight = new Preflight(api, name, (line) => context.note(line), allowLoss)
  const guard = new Guard(api, context.client.ports.clock, name, render)
  const connect = () => openContext(terminal, flags, signal)
  removeFile(readyFile)
  let session = await connect()
  let lastMessage = ''
  try {
    for (;;) {
      const { client } = session
      // First, because it can take long, and an eviction needs a fresh state.
      const failure = await guard.check((update) => preflight.run(client, update)).then(() => null, failedStatus)
      const cluster = await readRollState(client).catch(messageOf)
      if (signal.aborted) return
      const { isDone, message } = failure ?? (await guard.reconcile(cluster).catch(failedStatus))
      if (isDone) writeFileSync(readyFile, '')
      else removeFile(readyFile)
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

function failedStatus(error: unknown): GuardStatus {
  if (!(error instanceof KubernetesError)) throw error
  return { isDone: false, message: error.message }
}
