import { NO_UUID } from '../../base/units.ts'
import { KRAFT_VERSION } from '../supported-features.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { VoterChange } from '../raft/messages.ts'
import type { VoterEndpoint } from '../raft/voters.ts'
import type { Handler, HandlersOf, RequestOf } from '../../network/server/handlers.ts'
import type { VoterAdmin } from './metadata-log-server.ts'

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

type VoterRequest = Pick<RequestOf<'removeRaftVoter'>, 'clusterId' | 'voterId' | 'voterDirectoryId'>

/** AddRaftVoter (80) v0–1, RemoveRaftVoter (81) v0 and UpdateRaftVoter (82) v0. The Raft machine decides; these check the request's form. */
export function voterHandlers(quorum: VoterAdmin): HandlersOf<'addRaftVoter' | 'removeRaftVoter' | 'updateRaftVoter'> {
  return {
    addRaftVoter: async (request) => {
      const { timeoutMs, ackWhenCommitted } = request
      const endpoints = endpointsOf(request.listeners)
      const change = { kind: 'addVoter', voter: keyOf(request), endpoints, timeoutMs, ackWhenCommitted } as const
      return checkVoter(quorum, request) ?? checkEndpoints(quorum, endpoints) ?? (await submit(quorum, change))
    },
    removeRaftVoter: async (request) => ({
      ...(checkVoter(quorum, request) ?? (await submit(quorum, { kind: 'removeVoter', voter: keyOf(request) }))),
    }),
    updateRaftVoter: async (request) => {
      const { minSupportedVersion: min, maxSupportedVersion: max } = request.kRaftVersionFeature
      const voter = { ...keyOf(request), endpoints: endpointsOf(request.listeners), kraftVersions: { min, max } }
      const { errorCode } =
        checkVoter(quorum, request) ??
        checkEndpoints(quorum, voter.endpoints) ??
        (min < 0 || max < min ? invalid('The range of kraft.version is invalid.') : null) ??
        (await submit(quorum, { kind: 'updateVoter', epoch: request.currentLeaderEpoch, voter }))
      const { id, epoch, endpoint } = quorum.leader
      return { errorCode, currentLeader: { leaderId: id, leaderEpoch: epoch, host: '', port: 0, ...endpoint } }
    },
  }
}

function keyOf({ voterId, voterDirectoryId }: VoterRequest) {
  return { id: voterId, directoryId: voterDirectoryId }
}

function endpointsOf(listeners: readonly VoterEndpoint[]): readonly VoterEndpoint[] {
  return listeners.map(({ name, host, port }) => ({ name: name.toUpperCase(), host, port }))
}

function invalid(errorMessage: string): Outcome {
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}

function checkVoter(quorum: VoterAdmin, { clusterId, voterId, voterDirectoryId }: VoterRequest): Outcome | null {
  if (clusterId !== null && clusterId !== quorum.clusterId) {
    const errorMessage = `The given id "${clusterId}" doesn't match the cluster id "${quorum.clusterId}"`
    return { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID, errorMessage }
  }
  return voterId < 0 || voterDirectoryId === NO_UUID ? invalid('The request needs the node id and the directory id of a voter.') : null
}

function checkEndpoints({ listenerName }: VoterAdmin, endpoints: readonly VoterEndpoint[]): Outcome | null {
  if (!endpoints.some(({ name }) => name === listenerName)) return invalid(`The voter has no endpoint for the listener ${listenerName}.`)
  if (new Set(endpoints.map(({ name }) => name)).size < endpoints.length) return invalid('The voter has two endpoints with the same name.')
  const bad = endpoints.find(({ host, port }) => host === '' || port === 0)
  return bad === undefined ? null : invalid(`The voter's endpoint ${bad.name} needs a host and a port. Set advertised.listeners.`)
}

async function submit(quorum: VoterAdmin, change: VoterChange): Promise<Outcome> {
  const { error, message } = await quorum.changeVoters(change)
  return { errorCode: ErrorCode[error], errorMessage: message }
}

/**
 * Adds kraft.version to the state machine's UpdateFeatures handler. That level is a control record of the quorum, not a metadata record.
 * The state machine validates the whole request first, so that an invalid update of another feature prevents the upgrade.
 */
export function withKraftVersion(quorum: VoterAdmin, updateFeatures: Handler<'updateFeatures'>): Handler<'updateFeatures'> {
  return async (request, context) => {
    const [update, ...duplicates] = request.featureUpdates.filter(({ feature }) => feature === KRAFT_VERSION)
    if (update === undefined || duplicates.length > 0) return updateFeatures(request, context)
    if (update.maxVersionLevel !== quorum.kraftVersion) {
      const validated = await updateFeatures({ ...request, validateOnly: true }, context)
      if (typeof validated === 'symbol' || validated.errorCode !== ErrorCode.NONE) return validated
      const outcome = await submit(quorum, { kind: 'upgrade', kraftVersion: update.maxVersionLevel, validateOnly: request.validateOnly })
      const errorCode = outcome.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER ? ErrorCode.NOT_CONTROLLER : outcome.errorCode
      if (errorCode !== ErrorCode.NONE) return { ...outcome, errorCode, results: [] }
    }
    const response = await updateFeatures({ ...request, featureUpdates: request.featureUpdates.filter((it) => it !== update) }, context)
    if (typeof response === 'symbol' || response.errorCode !== ErrorCode.NONE || context.apiVersion > 1) return response
    return {
      ...response,
      results: request.featureUpdates.map(({ feature }) => ({ feature, errorCode: ErrorCode.NONE, errorMessage: null })),
    }
  }
}
