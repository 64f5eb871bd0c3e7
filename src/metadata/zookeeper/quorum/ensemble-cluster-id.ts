import type { Clock, Log, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { explain } from '../client/advice.ts'
import { ZooKeeperError } from '../client/zookeeper.ts'
import { initializeEnsemble } from './election.ts'
import { EnsembleSession, type OpenZooKeeper } from './ensemble-session.ts'
import { withRetries } from './retry.ts'
import { EnsembleUnreachableError } from './zookeeper-observer.ts'

/**
 * Returns the ensemble's cluster id, for a node without data. An empty ensemble gets `proposed`; of several nodes that propose at once, the
 * first wins and all return its id. Rejects with EnsembleUnreachableError, ForeignEnsembleError or ZnodeError.
 */
export async function ensembleClusterId(
  ports: { readonly clock: Clock; readonly log: Log },
  open: OpenZooKeeper,
  proposed: string,
  connectionTimeoutMs: Millis,
): Promise<string> {
  const { clock } = ports
  let onConnected = (): void => {}
  let fail: (problem: string) => void = () => {}
  let connections = 0
  const session = new EnsembleSession(ports, open, [], {
    onConnected: () => {
      connections += 1
      onConnected()
    },
    onChange: () => {},
    onEnded: () => {},
    onFirstLoginFailed: (problem) => fail(problem),
  })
  const nextConnection = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const timer: Timer = clock.after(connectionTimeoutMs, () =>
        fail(`No ZooKeeper session was established within ${connectionTimeoutMs} ms. ${session.connectProblem}`),
      )
      fail = (problem) => {
        timer.cancel()
        reject(new EnsembleUnreachableError(problem))
      }
      onConnected = () => {
        timer.cancel()
        resolve()
      }
    })
  session.start()
  try {
    for (let used = 0; ;) {
      if (connections === used) await nextConnection()
      used = connections
      const { zk } = session
      if (zk === null) continue
      try {
        return await initializeEnsemble(withRetries(clock, zk), proposed, () => true)
      } catch (error) {
        if (!(error instanceof ZooKeeperError)) throw error
        // Initialization is idempotent, so it starts over on the next connection.
        if (error.code === 'connectionLoss' || error.code === 'sessionExpired') continue
        throw new EnsembleUnreachableError(`Cannot get the cluster id from ZooKeeper: ${explain(error)}`)
      }
    }
  } finally {
    await session.stop()
  }
}
