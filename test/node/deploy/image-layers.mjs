// Images for compose-project.mjs, as directories that overlayfs stacks on a minimal Debian. They take seconds to create, because this
// checkout's build and this machine's Node and Java are mounted instead of copied.
import { copyFileSync, existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { dist } from '../../rig/build.mjs'
import { programs } from '../../rig/node.mjs'
import { debianRoot, jarsDirectory, log4j, onPath, root, runOrThrow } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { librariesOf } from './shared-libraries.mjs'

/**
 * @typedef {object} Image
 * @property {string} layer the files that the image adds to Debian
 * @property {Record<string, string>} programs read-only mounts, from a path in the container to one on this machine
 * @property {Record<string, string>} variables
 * @property {string} user
 * @property {string[]} volumes the paths of VOLUME
 * @property {string[]} command
 * @property {string[]} health
 */

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Runs a script as root in a chroot, and keeps the changes in `layer`. @param {string} layer @param {string} script */
function runInLayer(layer, script) {
  const enter = `mkdir "$0/work" "$0/root"
    mount -t overlay -o "lowerdir=$1,upperdir=$2,workdir=$0/work" overlay "$0/root"
    exec chroot "$0/root" /usr/bin/env -i "PATH=${PATH}" bash -ec "umask 022; $3"`
  runOrThrow('unshare', ['--mount', 'sh', '-ec', enter, temporaryDirectory('build'), debianRoot(), layer, script])
}

function emptyLayer() {
  const layer = join(temporaryDirectory('layer'), 'files')
  mkdirSync(layer)
  return layer
}

/** @param {string} layer @param {string} from @param {string} to */
function copyIntoLayer(layer, from, to) {
  mkdirSync(dirname(join(layer, to)), { recursive: true })
  copyFileSync(from, join(layer, to))
}

/** Copies the system libraries of a program that Debian's minimal set lacks. @param {string} layer @param {string} program */
function copyLibraries(layer, program) {
  for (const { name, path } of librariesOf(program).missing) copyIntoLayer(layer, path, `/usr/lib/${name}`)
}

/** Returns the arguments of each instruction with a keyword in the Dockerfile's last stage. @param {string} keyword */
function instructions(keyword) {
  const dockerfile = readFileSync(join(root, 'deploy/image/Dockerfile'), 'utf8').replaceAll('\\\n', '')
  const lines = dockerfile.slice(dockerfile.lastIndexOf('\nFROM ')).split('\n')
  return lines.filter((it) => it.startsWith(`${keyword} `)).map((it) => it.slice(keyword.length + 1))
}

/** @param {string} keyword @returns {string[]} */
const listOf = (keyword) =>
  JSON.parse(
    instructions(keyword)
      .join('')
      .replace(/^[^[]*/, ''),
  )

/** Runs the last stage of the Dockerfile. This machine's nc and tini replace the packages that it installs. @returns {Image} */
export function odradekImage() {
  const layer = emptyLayer()
  for (const name of ['nc', 'tini']) {
    copyIntoLayer(layer, onPath(name) ?? name, `/usr/bin/${name}`)
    copyLibraries(layer, onPath(name) ?? name)
  }
  copyLibraries(layer, process.execPath)
  for (const name of ['odradek.cjs', 'main.js']) copyIntoLayer(layer, join(dist, 'app', name), `/opt/odradek/dist/app/${name}`)
  mkdirSync(join(layer, 'tmp'))
  runOrThrow('sh', ['-ec', 'chmod 1777 "$1"; cp -r "$0" "$1"', join(root, 'deploy/image'), join(layer, 'tmp')])
  runInLayer(layer, ['apt-get() { :; }', 'useradd -u 1000 -m node', ...instructions('RUN').map((it) => `${it} || exit`)].join('\n'))

  // conda-forge's Node loads its libraries from ../lib, and reads OpenSSL's configuration from its original prefix.
  const libraries = join(dirname(process.execPath), '../lib')
  const assignments = instructions('ENV').flatMap((it) => it.split(/\s+/))
  const variables = Object.fromEntries(assignments.map((it) => it.replace('$PATH', PATH).split('=')))
  return {
    layer,
    programs: {
      '/usr/local/bin/node': process.execPath,
      ...(existsSync(libraries) ? { '/usr/local/lib': libraries } : {}),
      '/opt/odradek/dist': dist,
      '/opt/odradek/node_modules': join(root, 'node_modules'),
      '/opt/odradek/package.json': join(root, 'package.json'),
    },
    variables: { PATH, OPENSSL_CONF: '/dev/null', ...variables },
    user: instructions('USER').join(''),
    volumes: listOf('VOLUME'),
    command: listOf('CMD'),
    health: listOf('HEALTHCHECK'),
  }
}

/** How other images run Kafka: their variables, their user, the directory of their data with its owner, their own settings and VOLUME. */
const layouts = {
  'cp-kafka': {
    prefix: 'KAFKA_',
    clusterId: 'CLUSTER_ID',
    user: '1000:1000',
    data: '/var/lib/kafka/data',
    owner: '1000:0',
    defaults: [],
    volumes: ['/var/lib/kafka/data'],
  },
  bitnami: {
    prefix: 'KAFKA_CFG_',
    clusterId: 'KAFKA_KRAFT_CLUSTER_ID',
    user: '1001',
    data: '/bitnami/kafka/data',
    owner: '0:0',
    defaults: ['offsets.topic.replication.factor=1', 'transaction.state.log.replication.factor=1', 'transaction.state.log.min.isr=1'],
    volumes: [],
  },
}

/** Real Kafka, with a start script that follows the layout of another image. @param {keyof typeof layouts} name @returns {Image} */
export function kafkaImage(name) {
  const { prefix, clusterId, user, data, owner, defaults, volumes } = layouts[name]
  const layer = emptyLayer()
  const file = '/tmp/server.properties'
  const quoted = (argv) => argv.map((it) => `"${it}"`).join(' ')
  const format = programs.kafka.format(file, `\${${clusterId}:-Z2VuZXJhdGVkLWJ5LWltZw}`)
  const script = `printf '%s\\n' log.dirs=${data} ${defaults.join(' ')} > ${file}
    for name in \${!${prefix}*}; do key=\${name#${prefix}}; key=\${key//_/.}; echo "\${key,,}=\${!name}"; done >> ${file}
    ${quoted(format)} --ignore-formatted
    exec ${quoted(programs.kafka.server(file))}`
  writeFileSync(join(layer, 'start'), script)
  // For the commands of compose files.
  const storageTool = format.slice(0, format.indexOf('format'))
  for (const [path, line] of Object.entries({
    'usr/bin/kafka-storage': `${quoted(storageTool)} "$@"`,
    'etc/confluent/docker/run': 'bash -e /start',
  })) {
    mkdirSync(dirname(join(layer, path)), { recursive: true })
    writeFileSync(join(layer, path), `#!/bin/sh\nexec ${line}\n`, { mode: 0o755 })
  }
  // The jars are usually below /root.
  runInLayer(layer, `chmod 755 /root; install -d -m 775 ${data}; chown ${owner} ${data}`)

  const jdk = dirname(dirname(realpathSync(onPath('java') ?? 'java')))
  // Debian's JDK links to its configuration in /etc.
  const jdkConfiguration = dirname(dirname(realpathSync(join(jdk, 'conf/security/java.security'))))
  const paths = [jdk, jdkConfiguration, jarsDirectory(), log4j('')]
  return {
    layer,
    programs: Object.fromEntries(paths.map((it) => [it, it])),
    variables: { PATH: `${jdk}/bin:${PATH}` },
    user,
    volumes,
    command: ['bash', '-e', '/start'],
    health: ['bash', '-c', 'exec 3<>/dev/tcp/$HOSTNAME/9092'],
  }
}
