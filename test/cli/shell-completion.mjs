// Runs the completion scripts in real shells, without a terminal.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { dist } from '../rig/build.mjs'
import { onPath } from '../rig/peers.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const bashCompletion = '/usr/share/bash-completion/bash_completion'
const home = temporaryDirectory('completion')
writeFileSync(join(home, 'odradek'), `#!/bin/sh\nexec "${process.execPath}" "${join(dist, 'app', 'main.js')}" "$@"\n`, { mode: 0o755 })

/** `script` prints the candidates for the last word of $LINE. */
function shell(name, flag, script, hasSupport = true) {
  const candidates = async (line, variables) => {
    const env = { ...variables, HOME: home, PATH: home + delimiter + process.env.PATH, LINE: `odradek ${line}` }
    const { stdout, stderr } = await promisify(execFile)(name, [flag, '-c', script], { env })
    assert.equal(stderr, '')
    return stdout.match(/^[^\t\n]+/gm)?.map((it) => it.replace(/^--[\w-]+=/, ''))
  }
  return { installed: hasSupport && onPath(name) !== undefined, candidates }
}

export const shells = {
  // Sourced twice, as when a user reloads ~/.bashrc.
  bash: shell(
    'bash',
    '--norc',
    `source ${bashCompletion}; script=$(odradek completion bash); eval "$script"; eval "$script"
    read -ra COMP_WORDS <<< "\${LINE//=/ = }"; COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); COMP_LINE=$LINE; COMP_POINT=\${#LINE}
    __odradek_complete; printf '%s\\n' "\${COMPREPLY[@]}"`,
    existsSync(bashCompletion),
  ),
  // The completion system of zsh needs a terminal, so _describe is replaced by a function that prints its candidates.
  zsh: shell(
    'zsh',
    '-f',
    `compdef() { : }; _describe() { print -rl -- \${completions%:} }; source <(odradek completion zsh)
    words=(\${=LINE}); CURRENT=$#words; _odradek`,
  ),
  fish: shell('fish', '--no-config', 'odradek completion fish | source; complete --do-complete $LINE'),
}
