import type { ZooKeeperErrorCode } from '../zookeeper.ts'

/** The values of org.apache.zookeeper.KeeperException.Code that a server can send. */
const codes: readonly (readonly [number, ZooKeeperErrorCode])[] = [
  [-1, 'systemError'],
  [-4, 'connectionLoss'],
  [-5, 'marshallingError'],
  [-6, 'unimplemented'],
  [-7, 'operationTimeout'],
  [-8, 'badArguments'],
  [-101, 'noNode'],
  [-102, 'noAuth'],
  [-103, 'badVersion'],
  [-108, 'noChildrenForEphemerals'],
  [-110, 'nodeExists'],
  [-111, 'notEmpty'],
  [-112, 'sessionExpired'],
  [-114, 'invalidAcl'],
  [-115, 'authFailed'],
  [-118, 'sessionMoved'],
  [-119, 'notReadOnly'],
  [-122, 'requestTimeout'],
  // SESSIONCLOSEDREQUIRESASLAUTH
  [-124, 'authRequired'],
  [-125, 'quotaExceeded'],
  [-127, 'throttled'],
]

const byNumber = new Map(codes)
const byCode = new Map([...codes].reverse().map(([number, code]) => [code, number]))

/** In a failed multi, the error of every operation after the rejected one. */
export const RUNTIME_INCONSISTENCY = -2

/** Maps an unknown number, such as a server-side inconsistency, to `systemError`. */
export function errorCodeOf(number: number): ZooKeeperErrorCode {
  return byNumber.get(number) ?? 'systemError'
}

export function numberOf(code: ZooKeeperErrorCode): number {
  return byCode.get(code) ?? -1
}
