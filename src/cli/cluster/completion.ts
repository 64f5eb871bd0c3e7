import { type Command, Argument } from 'commander'
import type { Terminal } from './terminal.ts'

const actions = () => import('./completion-actions.ts')

export function addCompletionCommands(program: Command, terminal: Terminal): void {
  program
    .command('completion')
    .description('print the completion script for a shell')
    .addArgument(new Argument('<shell>', 'the shell').choices(['bash', 'zsh', 'fish']))
    .action(async (shell: string) => (await actions()).printScript(shell, terminal))

  // The scripts call `odradek complete -- WORD...`.
  program
    .command('complete', { hidden: true })
    .argument('[word...]')
    .action(async (words: string[]) => {
      await (await actions()).printCandidates(program, words, terminal)
      terminal.exit(0)
    })
}
