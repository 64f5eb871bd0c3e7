import type { Millis } from '../../base/units.ts'
import type { ZooKeeperLogin } from '../../config/zookeeper-login.ts'
import { sensitivePaths } from '../../metadata/zookeeper/znodes/paths.ts'
import { explain } from '../../metadata/zookeeper/client/advice.ts'
import { ZooKeeperClient, type ZooKeeperPorts } from '../../metadata/zookeeper/client/client.ts'
import { parseConnectString } from '../../metadata/zookeeper/client/connect-string.ts'
import { type ZooKeeper, ZooKeeperError } from '../../metadata/zookeeper/client/zookeeper.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'

export interface EnsembleAddress {
  /** In the format of `zookeeper.connect`. */
  readonly connect: string
  /** `user:password`; null without a `digest` login. */
  readonly digest: string | null
  readonly sasl?: ZooKeeperLogin | undefined
}

const sessionTimeoutMs: Millis = 10_000
const connectWithinMs: Millis = 20_000

/** Keeps a session open while `use` runs. Rejects with StartProblem for ZooKeeper errors, and passes on the other errors of `use`. */
export async function withEnsemble<T>(ports: ZooKeeperPorts, address: EnsembleAddress, use: (zk: ZooKeeper) => Promise<T>): Promise<T> {
  const { connect, digest, sasl } = address
  const isSensitive = (path: string): boolean => sensitivePaths.some((root) => path === root || path.startsWith(`${root}/`))
  const zk = new ZooKeeperClient(ports, { connect, sessionTimeoutMs, isSensitive, sasl, ...(digest === null ? {} : { digest }) })
  try {
    await connected(ports, zk, connect)
    return await use(zk)
  } catch (error) {
    throw error instanceof ZooKeeperError ? new StartProblem(exitCodes.failed, adviceFor(error, zk)) : error
  } finally {
    await zk.close()
  }
}

/** Checks for the chroot from the root, because a client that connects with a chroot creates it. */
export async function hasChroot(ports: ZooKeeperPorts, address: EnsembleAddress): Promise<boolean> {
  const { connect } = address
  const { chroot } = parseConnectString(connect)
  if (chroot === '') return true
  const root = connect.slice(0, connect.indexOf('/'))
  return withEnsemble(ports, { ...address, connect: root }, async (zk) => (await zk.exists(chroot)) !== null)
}

function connected(ports: ZooKeeperPorts, zk: ZooKeeper, connect: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (why: string): void => reject(new StartProblem(exitCodes.failed, why))
    const timer = ports.clock.after(connectWithinMs, () =>
      fail(zk.connectProblem === null ? `No ZooKeeper server responds at ${connect}.` : `${zk.connectProblem}.`),
    )
    zk.start({
      onSession: (state) => {
        if (state === 'disconnected') return
        timer.cancel()
        if (state === 'connected') resolve()
        else if (zk.saslProblem !== undefined) fail(`${zk.saslProblem}.`)
        else fail(`ZooKeeper at ${connect} rejected the session. Check --digest-file. ${zk.connectProblem ?? ''}`)
      },
      onWatch: () => {},
    })
  })
}

function adviceFor(error: ZooKeeperError, { saslProblem }: ZooKeeper): string {
  const { code, path } = error
  const remedy = saslProblem ?? 'Pass the credentials of its owner with --digest-file, or in the Client section of the JAAS file'
  if (code === 'noAuth') return `ZooKeeper denied access to ${path}. ${remedy}.`
  if (code === 'connectionLoss' || code === 'sessionExpired')
    return `The connection to ZooKeeper was lost (${path}). Run the command again.`
  return `ZooKeeper rejected a request: ${explain(error)}.`
}
