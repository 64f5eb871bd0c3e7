import { createServer } from 'node:net'
import { exitCodes } from '../../node/exit-codes.ts'
import type { NodeLayout } from './layout.ts'
import { LayoutProblem } from './layout-problem.ts'

/** Runs before any node starts, so that the error names the port instead of pointing to a node's log file. */
export async function checkPortsAreFree(nodes: readonly NodeLayout[], others: readonly number[] = []): Promise<void> {
  await checkPorts([...nodes.flatMap((it) => [it.port, it.controllerPort]), ...others], '--port')
  await checkPorts(
    nodes.filter((it) => it.isHttpPortRequired).map((it) => it.httpPort),
    '--http-port',
  )
}

export async function checkPorts(ports: readonly number[], flag: string): Promise<void> {
  const other = (ports[0] ?? 0) + 100
  for (const port of ports) {
    const code = await tryToListen(port)
    if (code === null) continue
    throw new LayoutProblem(
      code === 'EADDRINUSE'
        ? `Port ${port} is in use. Stop the process that listens on it (see ss -ltnp 'sport = :${port}'), or use other ports: ${flag} ${other}.`
        : `Cannot listen on port ${port} (${code}). Choose another one with ${flag}.`,
      exitCodes.port,
    )
  }
}

/** Resolves with the error code, or with null on success. */
export function tryToListen(port: number, host = '127.0.0.1'): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(null)))
  })
}
