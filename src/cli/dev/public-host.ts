// `odradek dev --host`.
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { exitCodes } from '../../node/exit-codes.ts'
import type { EventPrinter } from './event-printer.ts'
import { LayoutProblem } from './layout-problem.ts'
import { tryToListen } from './ports-free.ts'

/** The names under which clients reach the cluster. The nodes advertise the first and replicate through it, so it must be this machine's. */
export async function publicHostsOf(given: string | true, printer: Pick<EventPrinter, 'note'>): Promise<readonly string[]> {
  if (given === true || ['0.0.0.0', '::'].includes(given)) return [networkAddress()]
  if (isIP(given) === 0 && !/^[\w.-]+$/.test(given))
    throw new LayoutProblem(`--host ${given}: expected a host name or an IP address. Set the port with --port.`, exitCodes.usage)
  if ((await tryToListen(0, given)) === null) return [given]
  if (isIP(given) !== 0)
    throw new LayoutProblem(`--host ${given} is not an address of this machine. Use --host without a value to select one.`, exitCodes.usage)
  // A name such as host.docker.internal resolves only inside containers, which can still bootstrap through it.
  const address = networkAddress()
  printer.note(`${given} does not resolve to this machine here, so the nodes advertise ${address}`, 'yellow')
  return [address, given]
}

function networkAddress(): string {
  const all = Object.values(networkInterfaces()).flatMap((it) => it ?? [])
  const found = all.find((it) => it.family === 'IPv4' && !it.internal && !it.address.startsWith('169.254.'))
  if (found !== undefined) return found.address
  throw new LayoutProblem('--host found no IPv4 network address on this machine. Name an address: --host ADDRESS.', exitCodes.usage)
}
