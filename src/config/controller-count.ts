import type { ServerConfig } from './server-config.ts'

/** The controllers that a node's file lists, as voters or as bootstrap servers. 0 with ZooKeeper. */
export function listedControllerCount({ controllerQuorumVoters, controllerQuorumBootstrapServers }: ServerConfig): number {
  return Math.max(controllerQuorumVoters.length, controllerQuorumBootstrapServers.length)
}
