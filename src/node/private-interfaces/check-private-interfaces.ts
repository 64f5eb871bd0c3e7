// Tries the private interfaces of Node that a node depends on, because any release of Node may change them (decision 0008).
import type { Log } from '../../base/ports.ts'
import { CodecUnavailableError } from '../../protocol/compression/outcomes.ts'
import { createStepDecoder } from '../../protocol/compression/step-decoder.ts'
import { type StartProblem, usageProblem } from '../exit-codes.ts'
import { disable, type FastPath } from '../system/fast-paths.ts'
import { passesOnLoopback, type SocketPair } from './loopback-trial.ts'
import { adoptedSocketWorks, descriptorWorks } from './tcp-trials.ts'

const remedy = 'Upgrade Odradek, or go back to the version of Node that this node last ran on.'

const costs: Record<FastPath, string> = {
  'shared-read-buffer': 'Reading requests',
  'shared-tls-buffer': 'Reading from TLS connections',
  'socket-descriptor': 'Sending records to consumers',
}

/** Disables each fast path that does not work. Rejects with StartProblem if an interface has no public replacement. */
export async function checkPrivateInterfaces(log: Log, servesTls: boolean): Promise<void> {
  checkDecoders()
  await checkFastPath(log, 'shared-read-buffer', adoptedSocketWorks)
  await checkFastPath(log, 'socket-descriptor', descriptorWorks)
  if (!servesTls) return
  const { attachedSocketWorks, serverInternalsWork } = await import('./tls-trials.ts')
  if ((await passesOnLoopback(serverInternalsWork)) === false) throw refusal('serve TLS', 'node:tls')
  await checkFastPath(log, 'shared-tls-buffer', attachedSocketWorks)
}

function checkDecoders(): void {
  for (const codec of ['gzip', 'zstd'] as const) {
    try {
      createStepDecoder(codec)
    } catch (error) {
      throw error instanceof CodecUnavailableError ? refusal(`read ${codec} batches`, 'node:zlib') : error
    }
  }
}

async function checkFastPath(log: Log, path: FastPath, trial: (pair: SocketPair) => Promise<boolean | null>): Promise<void> {
  if ((await passesOnLoopback(trial)) !== false) return
  disable(path)
  const { node } = process.versions
  log.write('warn', 'fast-path-disabled', `${costs[path]} takes more CPU time, because Node ${node} has changed its sockets. ${remedy}`, {
    path,
  })
}

function refusal(task: string, module: string): StartProblem {
  return usageProblem(`This node cannot ${task} on Node ${process.versions.node}, whose ${module} has changed. ${remedy}`)
}
