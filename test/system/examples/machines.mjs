// Machines on which a test can run the manual's commands as root. Each is a virtual host with its own /etc, /opt, /run, /usr/local and
// /var/lib, so the real machine gets no user, service or file. Each server also has its own process ids, and its processes end with it.
//
// Each server runs sshd, which only the virtual network reaches. The machine `admin` logs in as the unprivileged user `operator`, who may
// use sudo. Scripts stand in for systemctl and journalctl.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { onPath, runOrThrow } from '../../rig/peers.mjs'
import { installDirectory, spawnBound } from '../../rig/processes.mjs'
import { Shell } from '../../rig/shell.mjs'
import { Lan, needsHosts } from '../chaos/hosts.mjs'

const privateDirectories = ['etc', 'opt', 'run', 'usr/local', 'var/lib']
const path = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const operatorHome = '/var/lib/operator'
const sshd = '/usr/sbin/sshd'

const boot = `
mount --bind "$1" "$0/usr/local/bin/node"
# Some builds of Node, such as conda-forge's, load libraries from ../lib.
libraries=$(dirname "$1")/../lib
if compgen -G "$libraries/libnode.so*" > /dev/null; then mount --bind -o ro "$libraries" "$0/usr/local/lib"; fi
for it in ${privateDirectories.join(' ')}; do mount -n --rbind "$0/$it" "/$it"; done
mkdir -p /run/systemd/system /etc/systemd/system
chmod 600 /etc/ssh/key
if [ $$ != 1 ]; then echo ready; exec sleep infinity; fi
hostname "$(basename "$0")"
install -d -m 755 /run/sshd
install -d -o operator -g operator ${operatorHome}
${sshd} -E /run/sshd.log
for _ in {1..600}; do [ -s /run/sshd.pid ] || sleep 0.05; done
[ -s /run/sshd.pid ] || { cat /run/sshd.log >&2; exit 1; }
echo ready
# Process 1 must reap the processes that it inherits.
sleep infinity & wait`

/** The missing prerequisite, or undefined. */
export function needsMachines() {
  const hasTools = existsSync(sshd) && ['ssh', 'sudo'].every((it) => onPath(it) !== undefined)
  return needsHosts() ?? (hasTools ? undefined : 'needs sshd, ssh and sudo (Debian: apt-get install openssh-server openssh-client sudo)')
}

/** The files of ssh and sudo, with new keys. @param {string} directory */
function loginFiles(directory) {
  const [user, host] = ['user-key', 'host-key'].map((name) => {
    const file = join(directory, name)
    runOrThrow('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', name, '-f', file])
    return { secret: readFileSync(file, 'utf8'), public: readFileSync(`${file}.pub`, 'utf8') }
  })
  return {
    admin: {
      'etc/ssh/key': user.secret,
      'etc/ssh/ssh_known_hosts': `* ${host.public}`,
      // The default key exchange and cipher take several times the CPU time.
      'etc/ssh/ssh_config': 'User operator\nIdentityFile /etc/ssh/key\nKexAlgorithms curve25519-sha256\nCiphers aes128-gcm@openssh.com\n',
    },
    server: {
      'etc/ssh/key': host.secret,
      'etc/ssh/authorized_keys': user.public,
      'etc/ssh/sshd_config':
        'HostKey /etc/ssh/key\nAuthorizedKeysFile /etc/ssh/authorized_keys\nAllowUsers operator\nAuthenticationMethods publickey\n' +
        'Subsystem sftp internal-sftp\n',
      'etc/sudoers': `Defaults env_reset, use_pty, secure_path="${path}"\nroot, operator ALL=(ALL:ALL) NOPASSWD: ALL\n`,
      'etc/pam.d/sudo': ['auth', 'account', 'session'].map((it) => `${it} required pam_permit.so\n`).join(''),
    },
  }
}

const standIn = (name) => readFileSync(new URL(`stand-ins/${name}`, import.meta.url), 'utf8')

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
    const enter = `nsenter --net=${namespaces}/net --mount=${namespaces}/mnt ${isServer ? `--uts=${namespaces}/uts --pid=${namespaces}/pid_for_children` : ''}`
    /** The program that executes its arguments on this machine, in the home directory. */
    this.enter = join(root, 'enter')
    write(this.enter, `#!/bin/sh\nexec ${enter} env -i -C '${this.home}' HOME='${this.home}' PATH=${path} "$@"\n`)
    this.shell = new Shell([this.enter, 'sh', '-c'])
  }

  /** @param {string} commands @param {string} [input] */
  run(commands, input) {
    return this.shell.run(commands, input)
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
  const logins = loginFiles(directory)
  const files = {
    'home/.shell': '',
    'opt/.keep': '',
    'run/.keep': '',
    'var/lib/.keep': '',
    'etc/group': 'root:x:0:\noperator:x:1000:\n',
    'etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files\n',
    'etc/hosts': `127.0.0.1 localhost\n${names.map((name, id) => `${lan.host(id).address} ${name}\n`).join('')}`,
    'usr/local/lib/.keep': '',
    'usr/local/bin/node': '',
    'usr/local/bin/systemctl': standIn('systemctl'),
    'usr/local/bin/journalctl': standIn('journalctl'),
  }

  async function start(name, id) {
    const root = join(directory, name)
    const umask = process.umask(0o022)
    for (const [file, text] of Object.entries({ ...files, ...(id === 0 ? logins.admin : logins.server) })) write(join(root, file), text)
    // ssh takes the home directory from this file, and must not read the real one.
    const users = [
      `root:*:0:0::${root}/home:/bin/sh`,
      'sshd:*:100:65534::/run/sshd:/bin/false',
      `operator:*:1000:1000::${operatorHome}:/bin/sh`,
    ]
    write(join(root, 'etc/passwd'), `${users.join('\n')}\n`)
    process.umask(umask)
    const unshare = ['unshare', '--mount', '--propagation=private', ...(id === 0 ? [] : ['--uts', '--pid', '--mount-proc']), '--kill-child']
    const argv = [...lan.host(id).enter, ...unshare, 'bash', '-ec', boot]
    const holder = spawnBound([...argv, root, process.execPath], { stdio: ['ignore', 'pipe', 'inherit'] })
    const [line] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
    assert.equal(String(line), 'ready\n', `${name} did not start`)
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
