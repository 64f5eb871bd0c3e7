// Machines on which a test can run the manual's commands as root. Each is a virtual host with its own /etc, /opt, /run, /usr/local and
// /var/lib, so the real machine gets no user, service or file. Each server also has its own process ids, and its processes end with it.
//
// Four scripts stand in for tools that need a daemon or a login: ssh, scp, sudo and systemctl.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { installDirectory, spawnBound } from '../../rig/processes.mjs'
import { Lan } from '../chaos/hosts.mjs'

const privateDirectories = ['etc', 'opt', 'run', 'usr/local', 'var/lib']
const path = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

const boot = `
mount --bind "$1" "$0/usr/local/bin/node"
# Some builds of Node, such as conda-forge's, load libraries from ../lib.
libraries=$(dirname "$1")/../lib
if compgen -G "$libraries/libnode.so*" > /dev/null; then mount --bind -o ro "$libraries" "$0/usr/local/lib"; fi
for it in ${privateDirectories.join(' ')}; do mount -n --rbind "$0/$it" "/$it"; done
mkdir -p /run/systemd/system /etc/systemd/system
echo ready
# Process 1 must reap the processes that it inherits.
if [ $$ = 1 ]; then sleep infinity & wait; else exec sleep infinity; fi`

/** Runs the unit's command as the unit's user. It applies none of the unit's sandbox. */
const systemctl = `
unit() { sed -n "s/^$1=//p" /etc/systemd/system/odradek.service; }
running() { [ -f /run/odradek.pid ] && kill -0 "$(cat /run/odradek.pid)" 2> /dev/null; }
case $1 in
  daemon-reload | enable) exit ;;
  start) ;;
  restart) kill "$(cat /run/odradek.pid)"; while running; do sleep 0.1; done ;;
  *) echo "systemctl $1 is not supported" >&2; exit 1 ;;
esac
running && exit
cd /
umask "$(unit UMask)"
# The default OpenSSL configuration of conda-forge's Node can be in root's home directory.
env -i PATH=${path} OPENSSL_CONF=/dev/null setpriv --reuid "$(unit User)" --regid "$(unit Group)" --clear-groups --no-new-privs \\
  $(unit ExecStart) < /dev/null >> /run/odradek.log 2>&1 &
echo $! > /run/odradek.pid`

/** @param {string} file @param {string} text */
function write(file, text) {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 })
}

class Machine {
  /** @param {string} root @param {import('node:child_process').ChildProcess} holder @param {boolean} isServer */
  constructor(root, holder, isServer) {
    this.root = root
    this.home = join(root, 'home')
    this.holder = holder
    const namespaces = `/proc/${holder.pid}/ns`
    const enter = `nsenter --net=${namespaces}/net --mount=${namespaces}/mnt ${isServer ? `--pid=${namespaces}/pid_for_children` : ''}`
    /** The program that executes its arguments on this machine, in the home directory. */
    this.enter = join(root, 'enter')
    write(this.enter, `#!/bin/sh\nexec ${enter} env -i -C '${this.home}' HOME='${this.home}' PATH=${path} "$@"\n`)
  }

  /**
   * Runs commands, and returns their output. As in one shell, variables and functions last from call to call.
   * @param {string} commands @param {string} input
   */
  async run(commands, input = '') {
    // `set -e` ignores a failure on the left of `&&`.
    const script = `set -a; touch .shell; . ./.shell\n${commands.replaceAll(' && ', '; ')}\n{ export -p; declare -f; } > .shell`
    const shell = spawnBound([this.enter, 'bash', '-ec', script], { stdio: 'pipe' })
    let output = ''
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (bytes) => (output += bytes))
    shell.stdin.on('error', () => {}).end(input)
    const [status] = await once(shell, 'close')
    assert.equal(status, 0, `${commands}\n${output}`)
    return output
  }

  /** The service's log. */
  log() {
    const file = join(this.root, 'run', 'odradek.log')
    return existsSync(file) ? readFileSync(file, 'utf8') : ''
  }
}

/** Starts the machine `admin`, and the servers `h1`, `h2` and so on. @param {number} servers */
export async function startMachines(servers) {
  const directory = installDirectory('machines')
  const lan = await Lan.open(servers)
  const names = lan.hosts.map((_, id) => (id === 0 ? 'admin' : `h${id}`))
  const files = {
    'home/.shell': '',
    'opt/.keep': '',
    'run/.keep': '',
    'var/lib/.keep': '',
    'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
    'etc/group': 'root:x:0:\n',
    'etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files\n',
    'etc/hosts': `127.0.0.1 localhost\n${names.map((name, id) => `${lan.host(id).address} ${name}\n`).join('')}`,
    'usr/local/lib/.keep': '',
    'usr/local/bin/node': '',
    'usr/local/bin/ssh': `#!/bin/sh\nhost=$1; shift; exec "${directory}/$host/enter" sh -c "$*"\n`,
    'usr/local/bin/scp': `#!/bin/sh\nexec cp "$1" "$2" "${directory}/\${3%:}/home"\n`,
    'usr/local/bin/sudo': '#!/bin/sh\nexec "$@"\n',
    'usr/local/bin/systemctl': `#!/bin/sh${systemctl}\n`,
  }

  async function start(name, id) {
    const root = join(directory, name)
    const umask = process.umask(0o022)
    for (const [file, text] of Object.entries(files)) write(join(root, file), text)
    process.umask(umask)
    const unshare = ['unshare', '--mount', '--propagation=private', ...(id === 0 ? [] : ['--pid', '--mount-proc']), '--kill-child']
    const argv = [...lan.host(id).enter, ...unshare, 'bash', '-ec', boot]
    const holder = spawnBound([...argv, root, process.execPath], { stdio: ['ignore', 'pipe', 'inherit'] })
    const [line] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
    assert.equal(String(line), 'ready\n', `${name} has no private directories`)
    return [name, new Machine(root, holder, id !== 0)]
  }

  /** @type {Record<string, Machine>} */
  const machines = Object.fromEntries(
    await Promise.all(names.map(start)).catch((error) => {
      lan.stop()
      throw error
    }),
  )
  return {
    machines,
    /** The server vanishes without closing its connections. @param {string} name */
    async destroy(name) {
      await lan.plug(names.indexOf(name), 'down')
      machines[name].holder.kill('SIGKILL')
    },
    stop() {
      for (const { holder } of Object.values(machines)) holder.kill('SIGKILL')
      lan.stop()
    },
  }
}
