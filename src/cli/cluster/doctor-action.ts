import { diagnose } from '../../admin/doctor/doctor.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import type { Context } from './context.ts'
import { counted } from './output.ts'

const levelWidth = 9

export async function doctor(context: Context): Promise<number> {
  const findings = await diagnose(context.client)
  const count = (level: string): number => findings.filter((it) => it.level === level).length
  const [problems, warnings] = [count('problem'), count('warning')]
  context.print({ problems, warnings, findings }, () => [
    ...findings.flatMap(({ level, message, remedy }) => [
      level.padEnd(levelWidth) + message,
      ...(remedy === null ? [] : [' '.repeat(levelWidth) + remedy]),
    ]),
    `${counted(problems, 'problem')}, ${counted(warnings, 'warning')}.`,
  ])
  return problems > 0 ? exitCodes.unhealthy : exitCodes.ok
}
