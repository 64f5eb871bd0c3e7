import { parentOf } from '../../base/parent-path.ts'
import type { Timestamp } from '../../base/units.ts'
import { pathProblem } from '../../metadata/zookeeper/client/connect-string.ts'
import type { Response } from '../../metadata/zookeeper/client/wire/responses.ts'
import { numberOf, RUNTIME_INCONSISTENCY } from '../../metadata/zookeeper/client/wire/errors.ts'
import type { MultiResult, Operation, OperationResult } from '../../metadata/zookeeper/client/wire/operations.ts'
import type { ZooKeeperErrorCode } from '../../metadata/zookeeper/client/zookeeper.ts'
import { type Identity, may, resolveAcl } from './acls.ts'
import type { Effect, DataNode, Tree } from './tree.ts'

/** The session, credentials and time of a request. */
export interface Requester {
  readonly session: bigint
  readonly identities: readonly Identity[]
  readonly zxid: bigint
  readonly time: Timestamp
  readonly isWithinQuota: (operation: Operation) => boolean
}

export interface Decision {
  readonly effects: readonly Effect[]
  /** 0 or an error number. On an error nothing changes, and only a multi has a response. */
  readonly error: number
  readonly response: Response | null
}

/** Never leaves this module. */
class Rejection extends Error {
  readonly code: ZooKeeperErrorCode
  constructor(code: ZooKeeperErrorCode) {
    super(code)
    this.code = code
  }
}

/** Validates one operation and applies it to the leader's tree (org.apache.zookeeper.server.PrepRequestProcessor). */
export function decideOne(tree: Tree, operation: Operation, requester: Requester): Decision {
  const effects: Effect[] = []
  try {
    return { effects, error: 0, response: execute(tree, operation, requester, effects) }
  } catch (error) {
    if (!(error instanceof Rejection)) throw error
    return { effects: [], error: numberOf(error.code), response: null }
  }
}

/** Applies a multi atomically. */
export function decideAll(tree: Tree, operations: readonly Operation[], requester: Requester): Decision {
  const results: MultiResult[] = []
  const effects: Effect[] = []
  let refused = -1
  tree.attempt(() => {
    for (const [at, operation] of operations.entries()) {
      const decision = decideOne(tree, operation, requester)
      if (decision.error !== 0) {
        refused = at
        results.push({ op: 'error', error: decision.error })
        return false
      }
      effects.push(...decision.effects)
      if (decision.response !== null && 'op' in decision.response) results.push(resultOf(decision.response))
    }
    return true
  })
  if (refused === -1) return { effects, error: 0, response: { op: 'multi', results } }
  const failed = operations.map((_, at): MultiResult => {
    const own = results[at]
    return at === refused && own !== undefined ? own : { op: 'error', error: at < refused ? 0 : RUNTIME_INCONSISTENCY }
  })
  return { effects: [], error: 0, response: { op: 'multi', results: failed } }
}

/** A create in a multi returns no stat, even if one was requested. */
function resultOf(response: Response): OperationResult {
  if (response.op === 'create') return { ...response, stat: null }
  if (response.op === 'set' || response.op === 'delete' || response.op === 'check') return response
  throw new RangeError(`${response.op} in a multi`)
}

function execute(tree: Tree, operation: Operation, requester: Requester, effects: Effect[]): OperationResult {
  const run = (effect: Effect): void => {
    effects.push(effect)
    tree.apply(effect, requester.zxid, requester.time)
  }
  if (!requester.isWithinQuota(operation)) throw new Rejection('quotaExceeded')
  switch (operation.op) {
    case 'create':
      return create(tree, operation, requester, run)
    case 'set':
      checkNode(tree, operation, requester, 'write')
      run({ type: 'set', path: operation.path, data: operation.data })
      return { op: 'set', stat: tree.statOf(operation.path) }
    case 'check':
      checkNode(tree, operation, requester, 'read')
      return { op: 'check' }
    case 'delete':
      checkDelete(tree, operation, requester)
      run({ type: 'delete', path: operation.path })
      return { op: 'delete' }
  }
}

function create(tree: Tree, operation: Operation & { op: 'create' }, requester: Requester, run: (effect: Effect) => void): OperationResult {
  const isSequential = operation.mode.endsWith('Sequential')
  if (pathProblem(operation.path + (isSequential ? '1' : '')) !== null || operation.path === '/')
    throw new Rejection(operation.path === '/' ? 'nodeExists' : 'badArguments')
  const acl = resolveAcl(operation.acl, requester.identities)
  if (acl === null) throw new Rejection('invalidAcl')
  const parent = nodeAt(tree, parentOf(operation.path))
  if (!may(requester.identities, 'create', parent.acl)) throw new Rejection('noAuth')
  const path = isSequential ? operation.path + `${parent.childrenCreated}`.padStart(10, '0') : operation.path
  if (tree.get(path) !== undefined) throw new Rejection('nodeExists')
  if (parent.owner !== 0n) throw new Rejection('noChildrenForEphemerals')
  const owner = operation.mode.startsWith('ephemeral') ? requester.session : 0n
  run({ type: 'create', path, data: Buffer.from(operation.data), acl, owner })
  return { op: 'create', path, stat: operation.withStat ? tree.statOf(path) : null }
}

function checkDelete(tree: Tree, { path, version }: { readonly path: string; readonly version: number }, requester: Requester): void {
  if (path === '/') throw new Rejection('badArguments')
  const parent = nodeAt(tree, parentOf(path))
  if (!may(requester.identities, 'delete', parent.acl)) throw new Rejection('noAuth')
  const node = nodeAt(tree, path)
  if (version !== -1 && version !== node.version) throw new Rejection('badVersion')
  if (tree.childrenOf(path).length > 0) throw new Rejection('notEmpty')
}

function checkNode(
  tree: Tree,
  { path, version }: { readonly path: string; readonly version: number },
  requester: Requester,
  permission: 'read' | 'write',
): void {
  const node = nodeAt(tree, path)
  if (!may(requester.identities, permission, node.acl)) throw new Rejection('noAuth')
  if (version !== -1 && version !== node.version) throw new Rejection('badVersion')
}

function nodeAt(tree: Tree, path: string): DataNode {
  const node = tree.get(path)
  if (node === undefined) throw new Rejection(pathProblem(path) === null ? 'noNode' : 'badArguments')
  return node
}
