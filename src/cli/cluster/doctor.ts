import type { Command } from 'commander'
import { clusterCommand, type Run } from './command.ts'

export function addDoctorCommand(program: Command, run: Run): void {
  clusterCommand(program, 'doctor', 'dial every advertised address from this machine, and check for risky settings').action(
    (_flags: unknown, command: Command) => run(command, async (context) => (await import('./doctor-action.ts')).doctor(context)),
  )
}
