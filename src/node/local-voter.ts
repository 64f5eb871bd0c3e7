import type { Voter } from '../metadata/raft/voters.ts'
import { exitCodes, StartProblem, usageProblem } from './exit-codes.ts'
import { readIdentity } from './log-directories.ts'
import { loadServerConfig } from './server-properties.ts'
import { systemPorts } from './system/ports.ts'

/** The ids and addresses of the controller that this file configures. It may be running. @throws StartProblem */
export function localVoter(path: string): Omit<Voter, 'kraftVersions'> {
  // The node logs the file's warnings itself.
  const log = { write: () => {} }
  const config = loadServerConfig(path, [], log)
  if (!config.processRoles.includes('controller'))
    throw usageProblem(`Node ${config.nodeId} is not a controller: ${path} has no controller in process.roles.`)
  const identity = readIdentity(systemPorts(log).disk, config.metadataLogDir)
  if (identity === null)
    throw new StartProblem(exitCodes.directory, `${config.metadataLogDir} is not formatted. Run this command on the controller's machine.`)
  const endpoints = config.controllerAdvertisedListeners.map(({ name, host, port }) => ({ name, host, port }))
  return { id: config.nodeId, directoryId: identity.directoryId, endpoints }
}
