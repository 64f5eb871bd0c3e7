import { addressOf } from '../../../base/address.ts'
import { shellQuoted } from '../../../base/shell-quoted.ts'
import type { RequestContext } from './context.ts'

/** The commands connect to these addresses without `-b`. */
const defaultAddresses: ReadonlySet<string> = new Set(['localhost:9092', '127.0.0.1:9092'])

/** The `odradek` command with these arguments, for a POSIX shell. It names the broker that the request's client uses. */
export function commandLine({ admin }: Pick<RequestContext, 'admin'>, words: readonly string[]): string {
  const address = admin.options.bootstrap.map(addressOf).join(',')
  const options = defaultAddresses.has(address) ? [] : ['-b', address]
  const end = words.includes('--') ? words.indexOf('--') : words.length
  return ['odradek', ...words.toSpliced(end, 0, ...options)].map(shellQuoted).join(' ')
}

/** An operand and its command's options, in an order that keeps the operand from being read as an option. */
export function withOperand(operand: string, options: readonly string[] = []): string[] {
  return operand.startsWith('-') ? [...options, '--', operand] : [operand, ...options]
}
