// Debian hosts with their own kernel, systemd and sshd, under qemu's software emulation. Node is tens of times slower there, so tests
// check correctness only, and do their other work on `admin`, which runs natively.
//
//   admin  10.78.0.100  an anonymous network namespace with the bridge and no route out; `ssh h1` logs in as `operator`, who may use sudo
//   hN     10.78.0.N    a guest with its own copy of the disk that virtual-machine-disk.sh builds
//
// Several rigs can run at once. Their guests end with the test process.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cache, onPath, runOrThrow } from './peers.mjs'
import { spawnBound, temporaryDirectory, until } from './processes.mjs'
import { Shell } from './shell.mjs'

const diskScript = fileURLToPath(new URL('virtual-machine-disk.sh', import.meta.url))
const bootTimeoutMs = 900_000
const libfaketime = '/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1'
const addressOf = (id) => `10.78.0.${id}`
const adminAddress = addressOf(100)
/** With a newer model, the guest copies memory with `rep movsb`, which qemu emulates byte by byte. */
const cpuModel = 'Westmere,+rdrand'
const kernelOptions = [
  'root=/dev/vda rw console=ttyS0 quiet net.ifnames=0',
  // A guest that gets little CPU time must not conclude that its timers or services are broken.
  `no_timer_check tsc=reliable nowatchdog systemd.service_watchdogs=0 systemd.default_timeout_start_sec=${bootTimeoutMs}ms`,
  // The rest saves CPU time. Fixed addresses let qemu reuse its translations.
  'norandmaps nokaslr mitigations=off init_on_alloc=0 cryptomgr.notests audit=0 systemd.getty_auto=0',
  ...['getty.target', 'timers.target', 'apparmor.service'].map((it) => `systemd.mask=${it}`),
].join(' ')
const packages = {
  'qemu-system-x86_64': 'qemu-system-x86',
  debootstrap: 'debootstrap',
  mke2fs: 'e2fsprogs',
  ssh: 'openssh-client',
  ip: 'iproute2',
  faketime: 'faketime',
}

/** The missing prerequisite, or undefined. */
export function needsVirtualMachines() {
  if (process.platform !== 'linux' || process.arch !== 'x64' || process.getuid() !== 0) return 'needs root on Linux for x64'
  const missing = Object.keys(packages).filter((it) => onPath(it) === undefined)
  if (missing.length > 0) return `needs ${missing.join(', ')} (Debian: apt-get install ${missing.map((it) => packages[it]).join(' ')})`
  if (onPath('micromamba') === undefined) return "needs micromamba, which installs the guests' Node"
  return existsSync('/dev/net/tun') && existsSync('/dev/loop-control') ? undefined : 'needs tap and loop devices'
}

/** The command prefix that changes the speed of a program's clocks. @param {number} rate */
export const withClockRate = (rate) => ['env', `LD_PRELOAD=${libfaketime}`, `FAKETIME=+0 x${rate}`]

/** The directory of the disk and its kernel. The first call after a change of the script builds them, which takes minutes. */
function baseImage() {
  const directory = join(
    cache,
    `virtual-machine-${createHash('sha256').update(readFileSync(diskScript)).update(process.version).digest('hex').slice(0, 12)}`,
  )
  const build = '[ -e "$0" ] || { rm -rf "$0.new"; mkdir "$0.new"; unshare --mount "$1" "$0.new" "$2"; mv "$0.new" "$0"; }'
  mkdirSync(cache, { recursive: true })
  runOrThrow('flock', [`${directory}.lock`, 'sh', '-ec', build, directory, diskScript, process.execPath], { maxBuffer: Infinity })
  return directory
}

/** Writes each text to `directory`. Returns the written file for each path. @param {Record<string, string>} texts */
function stage(directory, texts) {
  const files = {}
  for (const [path, text] of Object.entries(texts)) {
    files[path] = join(directory, path)
    mkdirSync(dirname(files[path]), { recursive: true })
    writeFileSync(files[path], text)
  }
  runOrThrow('chmod', ['-R', 'a+rX,go-w', directory])
  return files
}

/** Copies files and directories to a disk that no guest uses. @param {Record<string, string>} files the source for each path on the disk */
function copyToDisk(disk, files) {
  const script = `umask 022; root=$0.root; mkdir -p "$root"; mount -o loop "$0" "$root"
    while [ $# -gt 0 ]; do mkdir -p "$root$(dirname "$1")"; cp -aHT "$2" "$root$1"; shift 2; done
    umount "$root"`
  runOrThrow('unshare', ['--mount', 'sh', '-ec', script, disk, ...Object.entries(files).flat()])
}

class Guest {
  /** @type {import('node:child_process').ChildProcess | undefined} */
  qemu

  constructor(id, { directory, image, enter, cpus, memoryMiB, clockRate }) {
    this.name = `h${id}`
    this.address = addressOf(id)
    this.disk = join(directory, `${this.name}.disk`)
    this.console = join(directory, `${this.name}.log`)
    /** Root's shell. */
    this.shell = new Shell([...enter, 'ssh', `root@${this.name}`])
    this.argv = [
      enter,
      clockRate === 1 ? [] : withClockRate(clockRate),
      ['qemu-system-x86_64', '-nodefaults', '-display', 'none', '-device', 'virtio-rng-pci'],
      ['-accel', 'tcg', '-cpu', cpuModel, '-smp', String(cpus), '-m', String(memoryMiB)],
      ['-kernel', join(image, 'kernel'), '-initrd', join(image, 'initrd')],
      ['-append', `${kernelOptions} systemd.hostname=${this.name}`],
      ['-chardev', `file,id=console,append=on,path=${this.console}`, '-serial', 'chardev:console'],
      ['-drive', `file=${this.disk},format=raw,if=virtio,cache=unsafe`],
      ['-netdev', `tap,id=lan,ifname=${this.name},script=no,downscript=no`],
      ['-device', `virtio-net-pci,netdev=lan,mac=52:54:00:00:00:${id.toString(16).padStart(2, '0')}`],
    ].flat()
  }

  /** Resolves when ssh works. */
  async powerOn() {
    this.qemu = spawnBound(this.argv, { stdio: ['ignore', 'ignore', 'inherit'] })
    await this.waitForBoot()
  }

  /** The guest loses its page cache and closes no connection. Its disk keeps every write that it has received, even without a flush. */
  async cutPower() {
    assert.ok(this.qemu?.kill('SIGKILL'), `${this.name} is not running`)
    await once(this.qemu, 'exit')
  }

  /** Resolves when ssh works again. */
  async reboot() {
    // The delay lets ssh return first.
    await this.shell.run('systemd-run --on-active=3 --timer-property=AccuracySec=1 systemctl reboot')
    await this.waitForBoot()
  }

  async waitForBoot() {
    const previous = this.bootId
    const isBooted = async () => (this.bootId = await this.shell.run('cat /proc/sys/kernel/random/boot_id')) !== previous
    await until(`${this.name} boots`, () => this.qemu.exitCode !== null || isBooted(), { timeoutMs: bootTimeoutMs, everyMs: 3000 })
    assert.equal(this.qemu.exitCode, null, `qemu of ${this.name} exited\n${this.log()}`)
  }

  /** The serial console of all boots. */
  log() {
    return existsSync(this.console) ? readFileSync(this.console, 'utf8') : ''
  }
}

/** Creates the namespaces of `admin`, with a tap device for each guest. Returns the process that holds them. */
async function openNetwork(ids, files) {
  const script = `ip link set lo up; ip link add lan address 52:54:00:00:01:00 type bridge
    ip address add ${adminAddress}/24 dev lan; ip link set lan up
    for id in ${ids.join(' ')}; do ip tuntap add name h$id mode tap; ip link set dev h$id master lan up; done
    while [ $# -gt 0 ]; do mount -n --bind "$2" "$1"; shift 2; done
    echo ready; exec sleep infinity`
  const argv = ['unshare', '--net', '--mount', 'sh', '-ec', script, 'sh', ...Object.entries(files).flat()]
  const holder = spawnBound(argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  const [line] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
  assert.equal(String(line), 'ready\n', 'the network of the virtual machines did not start')
  return holder
}

/**
 * Boots the guests `h1`, `h2` and so on.
 * @param {number} count
 * @param {{ cpus?: number, memoryMiB?: number, clockRate?: number, files?: Record<string, string> }} [options] for each guest.
 * A `clockRate` below 1 slows all of its clocks, so its timers cost less and its timeouts last longer. `files` maps an absolute path in the
 * guest to a file or directory of this machine.
 */
export async function startVirtualMachines(count, { cpus = 1, memoryMiB = 2048, clockRate = 1, files = {} } = {}) {
  const image = baseImage()
  const directory = temporaryDirectory('virtual-machines')
  const [home, userKey, hostKey] = ['home', 'user-key', 'host-key'].map((it) => join(directory, it))
  for (const key of [userKey, hostKey]) runOrThrow('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key])
  stage(home, { '.ssh/known_hosts': `* ${readFileSync(`${hostKey}.pub`, 'utf8')}` })
  const ids = Array.from({ length: count }, (_, at) => at + 1)
  const hosts = `127.0.0.1 localhost\n${adminAddress} admin\n${ids.map((id) => `${addressOf(id)} h${id}\n`).join('')}`
  const adminFiles = stage(join(directory, 'admin'), {
    '/etc/hosts': hosts,
    // ssh takes the home directory from this file, and must not read the real one.
    '/etc/passwd': `root:*:0:0::${home}:/bin/sh\n`,
    // The default key exchange takes several times the CPU time. The keepalives end a session whose guest has rebooted.
    '/etc/ssh/ssh_config':
      `User operator\nIdentityFile ${userKey}\nBatchMode yes\nLogLevel ERROR\nKexAlgorithms curve25519-sha256\n` +
      'ServerAliveInterval 10\nServerAliveCountMax 30\n',
  })
  const holder = await openNetwork(ids, adminFiles)
  const enter = ['nsenter', `--target=${holder.pid}`, '--net', '--mount']
  const environment = ['env', '-i', '-C', home, `HOME=${home}`, `PATH=${dirname(process.execPath)}:/usr/sbin:/usr/bin:/sbin:/bin`]
  const admin = { address: adminAddress, home, shell: new Shell([...enter, ...environment, 'sh', '-c']), log: () => '' }
  const guests = ids.map((id) => new Guest(id, { directory, image, enter, cpus, memoryMiB, clockRate }))

  function stop() {
    for (const child of [...guests.map((it) => it.qemu), holder]) child?.kill('SIGKILL')
  }

  try {
    for (const guest of guests) {
      runOrThrow('cp', ['--sparse=always', join(image, 'disk'), guest.disk])
      const own = stage(join(directory, guest.name), {
        '/etc/hosts': hosts,
        '/etc/systemd/network/lan.network': `[Match]\nName=eth0\n[Network]\nAddress=${guest.address}/24\nLinkLocalAddressing=no\n`,
        '/etc/ssh/authorized_keys': readFileSync(`${userKey}.pub`, 'utf8'),
        '/etc/ssh/sshd_config.d/keys.conf': 'HostKey /etc/ssh/key\nAuthorizedKeysFile /etc/ssh/authorized_keys\n',
      })
      copyToDisk(guest.disk, { ...own, '/etc/ssh/key': hostKey, ...files })
    }
    await Promise.all(guests.map((it) => it.powerOn()))
  } catch (error) {
    stop()
    throw error
  }
  return {
    machines: { admin, ...Object.fromEntries(guests.map((it) => [it.name, it])) },
    /** The command prefix that executes a program on `admin`, in the root directory. */
    enter,
    stop,
  }
}
