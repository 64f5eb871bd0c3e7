import { setMaxListeners } from 'node:events'
import type { Exchange, RequestContext } from './context.ts'
import { ApiError } from './errors.ts'

/** Identifies the caller. Rejects with ApiError if it is refused, or if this node has no running broker. */
export async function openContext({ node, access, http }: Exchange): Promise<RequestContext> {
  const { broker, config, stopped } = node
  if (broker === null || stopped.aborted) {
    const state = stopped.aborted ? 'shutting down' : 'loading its logs, or waiting for the metadata quorum'
    throw new ApiError(503, 'BROKER_NOT_AVAILABLE', `Broker ${config.nodeId} is ${state}. Retry, or use another broker.`)
  }
  const { incoming, outgoing } = http.env
  const { socket } = incoming
  const caller = await access.admit(http.req.raw, socket)
  const { admin, signal } = caller
  const release = (): void => {
    stopped.removeEventListener('abort', release)
    socket.off('close', release)
    caller.release()
  }
  setMaxListeners(0, signal, stopped)
  stopped.addEventListener('abort', release)
  outgoing.once('close', release)
  // A pipelined response that has not begun gets no event when its socket closes.
  socket.once('close', release)
  if (socket.destroyed || stopped.aborted) release()
  return { node, broker, http, caller, admin, signal }
}
