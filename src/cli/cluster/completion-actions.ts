import { type Command as TabCommand, type Complete, RootCommand, script, ShellCompDirective } from '@bomb.sh/tab'
import { Command } from 'commander'
import type { Millis } from '../../base/units.ts'
import { type ClusterFlags, clusterCommand, withSharedOptionsLast } from './command.ts'
import type { Terminal } from './terminal.ts'

/** A key press must not wait long for an unreachable cluster. */
const lookupMsMax: Millis = 1_500
/** bash and zsh insert a candidate unquoted, so a name with other characters could run a command. Any client can choose a group's name. */
const safeName = /^[\w.@+][\w.@+/-]*$/

type Kind = 'topic' | 'group' | 'queue' | 'link' | 'subject' | 'file'

/** The library's handlers are synchronous. One that lacks its candidates throws this before anything is printed. */
class CandidatesNeeded extends Error {
  readonly kind: Kind
  constructor(kind: Kind) {
    super(kind)
    this.kind = kind
  }
}

/**
 * The library's bash script cannot be sourced twice, evaluates the command line, and does not complete `--option=value`.
 * The last line of the candidates is a directive; `:0` leaves the word to bash, which completes file names.
 */
const bashScript = `__odradek_complete() {
  local cur words cword candidate description
  _get_comp_words_by_ref -n =: cur words cword
  COMPREPLY=()
  while IFS=$'\\t' read -r candidate description; do
    case $candidate in
      :0) ;;
      :*) compopt +o default 2>/dev/null ;;
      *) COMPREPLY+=("$candidate") ;;
    esac
  done < <(odradek complete -- "\${words[@]:1:cword-1}" "$cur" 2>/dev/null)
}
complete -o default -F __odradek_complete odradek
`

export function printScript(shell: string, terminal: Terminal): void {
  if (shell === 'bash') terminal.stdout.write(bashScript)
  else script(shell, 'odradek', 'odradek')
}

/** The last word is the one to complete. */
export async function printCandidates(program: Command, words: readonly string[], terminal: Terminal): Promise<void> {
  const typed = withDefaultSubcommand(withSharedOptionsLast(words.slice(0, -1)), words.at(-1) ?? '')
  const print = (names: readonly string[] | null): void => {
    const root = new RootCommand()
    root.optionLookupMode = 'local'
    declare(root, root, program, names)
    root.parse([...typed, words.at(-1) ?? ''])
  }
  try {
    print(null)
  } catch (error) {
    if (!(error instanceof CandidatesNeeded)) throw error
    if (error.kind === 'file') terminal.stdout.write(`:${ShellCompDirective.ShellCompDirectiveDefault}\n`)
    else print((await namesInCluster(error.kind, words.slice(0, -1), terminal)).filter((it) => safeName.test(it)))
  }
}

/** The options after `deploy` are those of its default subcommand. */
function withDefaultSubcommand(typed: readonly string[], last: string): readonly string[] {
  return typed[0] === 'deploy' && (typed[1] ?? last).startsWith('-') ? typed.toSpliced(1, 0, 'run') : typed
}

function declare(root: RootCommand, target: TabCommand, command: Command, names: readonly string[] | null): void {
  const handler = (kind: Kind | null, choices: readonly string[] | undefined) => (complete: Complete) => {
    if (kind !== null && names === null) throw new CandidatesNeeded(kind)
    for (const value of (kind === null ? choices : names) ?? []) complete(value, '')
  }
  const help = command.createHelp()
  for (const option of help.visibleOptions(command)) {
    const [name, short] = [option.name(), option.short?.slice(1)]
    const placeholder = /[<[](.*)[>\]]/.exec(option.flags)?.[1]
    if (placeholder === undefined) target.option(name, option.description, short)
    else target.option(name, option.description, handler(kindOf(name) ?? kindOf(placeholder), option.argChoices), short)
  }
  for (const it of command.registeredArguments) target.argument(it.name(), handler(kindOf(it.name()), it.argChoices), it.variadic)
  for (const child of help.visibleCommands(command))
    declare(root, root.command(`${target.value} ${child.name()}`.trim(), child.description()), child, names)
}

function kindOf(name: string): Kind | null {
  if (name === 'link' || name === 'queue' || name === 'subject') return name
  if (/^(?:topic|group)s?$/.test(name)) return name.startsWith('topic') ? 'topic' : 'group'
  return /^(?:file|directory|.*\.(?:properties|json))$/.test(name) ? 'file' : null
}

/** Uses the connection options among the words. Any failure gives no names. */
async function namesInCluster(kind: Exclude<Kind, 'file'>, words: readonly string[], terminal: Terminal): Promise<string[]> {
  const [{ openContext }, { apis }] = await Promise.all([import('./run.ts'), import('../../protocol/apis.ts')])
  const abort = new AbortController()
  const timer = setTimeout(() => abort.abort(), lookupMsMax)
  try {
    const context = await openContext(terminal, connectionFlags(words.map((it) => shellValue(it, terminal.env))), abort.signal)
    const { client } = context
    if (kind === 'subject') {
      const url = /(?:^| )--schema-registry[ =](\S+)/.exec(words.join(' '))?.[1]
      return await (await import('./schema-source.ts')).openRegistry(context, url && shellValue(url, terminal.env)).client.subjects()
    }
    if (kind === 'queue') return (await (await import('../../admin/queues/queue.ts')).findQueues(client)).map((it) => it.name)
    if (kind === 'link') return (await client.toAny(apis.describeMirrors, { topics: [] })).links.map((it) => it.name).sort()
    const { topics, brokers } = await client.metadata(kind === 'topic' ? null : [])
    if (kind === 'topic') return topics.flatMap((it) => it.name ?? []).sort()
    const lists = await Promise.allSettled(brokers.map((it) => client.toBroker(it.nodeId, apis.listGroups, {}, { retry: false })))
    return lists.flatMap((it) => (it.status === 'fulfilled' ? it.value.groups.map(({ groupId }) => groupId) : [])).sort()
  } catch {
    return []
  } finally {
    clearTimeout(timer)
    abort.abort()
  }
}

/** The shells pass words as typed. This removes enclosing quotes, and expands `~/` and exported variables. */
function shellValue(word: string, env: Terminal['env']): string {
  if (/^'.*'$/.test(word)) return word.slice(1, -1)
  return word
    .replace(/^~\//, () => '$HOME/')
    .replace(/^"(.*)"$/, '$1')
    .replace(/\$(?:(\w+)|\{(\w+)\})/g, (_, plain?: string, braced?: string) => env[plain ?? braced ?? ''] ?? '')
}

function connectionFlags(words: readonly string[]): ClusterFlags {
  const parent = new Command().exitOverride().configureOutput({ writeErr: () => {} })
  const command = clusterCommand(parent, 'lookup', '').allowUnknownOption().allowExcessArguments().helpOption(false)
  // The choices of --output differ between commands.
  const others = words.filter((word) => !/^(?:-o|--output)/.test(word))
  return command.parse(others, { from: 'user' }).opts()
}
