import { checkConfig } from '../../node/config-check.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { type Context, usageError } from './context.ts'
import { counted } from './output.ts'

export interface CheckFlags {
  readonly fromEnv: boolean
  readonly strict: boolean
}

const levelWidth = 9

export async function check(context: Context, file: string | undefined, { fromEnv, strict }: CheckFlags): Promise<number> {
  if (file === undefined && !fromEnv) throw usageError('Pass a server.properties file, or --from-env.')
  const findings = await checkConfig({ file, fromEnv, overrides: [] }, context.terminal.env)
  const count = (level: string): number => findings.filter((it) => it.level === level).length
  const [errors, warnings] = [count('error'), count('warning')]
  const ok = errors === 0 && (!strict || warnings === 0)
  context.print({ ok, errors, warnings, findings }, () => [
    ...findings.map(({ level, place, message }) => `${level.padEnd(levelWidth)}${place}: ${message}`),
    `${(ok ? 'ok' : 'failed').padEnd(levelWidth)}${counted(errors, 'error')}, ${counted(warnings, 'warning')}`,
  ])
  return ok ? exitCodes.ok : exitCodes.failed
}
