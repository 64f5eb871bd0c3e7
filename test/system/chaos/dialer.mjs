// A process inside the clients' network namespace that opens connections and passes the sockets to its parent. A socket stays in the
// namespace in which it was created, so a verifier outside can reach the hosts with no proxy in between.
import { createConnection } from 'node:net'

/** Keep-alive probes let a waiting client detect that a host has lost the connection. */
const keepAliveAfterMs = 1000

process.on('message', (/** @type {{ id: number, host: string, port: number, timeoutMs: number }} */ { id, host, port, timeoutMs }) => {
  const socket = createConnection({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveAfterMs })
  const timer = setTimeout(() => socket.destroy(new Error(`connecting to ${host}:${port} timed out after ${timeoutMs} ms`)), timeoutMs)
  socket.once('error', (error) => {
    clearTimeout(timer)
    process.send?.({ id, error: error.message })
  })
  socket.once('connect', () => {
    clearTimeout(timer)
    process.send?.({ id }, socket)
  })
})
process.on('disconnect', () => process.exit())
process.send?.({ id: 0 })
