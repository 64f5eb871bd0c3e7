// Locates, fetches and builds the stock clients and tools that the tests use. Odradek itself needs none of them. A test whose tool is
// missing is skipped with the reason, or fails if ODRADEK_REQUIRE_PEERS=1. `node scripts/peers.mjs` installs the tools that can be fetched.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { availableParallelism, homedir } from 'node:os'
import { delimiter, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { helmProgram } from '../../scripts/lib/helm.mjs'

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))
export const kafkaVersion = '4.4.0'
const javaDirectory = join(root, 'test', 'rig', 'java')
const pythonDirectory = join(root, 'test', 'rig', 'python')
const builds = join(root, '.build', 'peers')
export const cache = process.env.ODRADEK_PEERS ?? join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'odradek-peers')
const cachedBuilds = join(cache, 'builds')
const FETCH = 'run: node scripts/peers.mjs'

/** True under scripts/test.mjs and `node --test`, and false in measurements. */
export const isTestRun = process.env.ODRADEK_TIER !== undefined || process.env.NODE_TEST_CONTEXT !== undefined

/** The path of a program on PATH, or undefined. @param {string} name */
export function onPath(name) {
  return (process.env.PATH ?? '')
    .split(delimiter)
    .map((directory) => join(directory, name))
    .find((path) => existsSync(path))
}

/** The directory of Kafka's jars: KAFKA_JARS, or the one that scripts/peers.mjs fills. */
export function jarsDirectory() {
  return process.env.KAFKA_JARS ?? join(cache, `test-jars-${kafkaVersion}`)
}

export const jarsComplete = () => process.env.KAFKA_JARS !== undefined || existsSync(join(jarsDirectory(), '.complete'))

/** @param {string} command @param {string[]} args @param {import('node:child_process').SpawnSyncOptions} [options] */
export function runOrThrow(command, args, options = {}) {
  const { status, error, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8', ...options })
  if (status !== 0) {
    const why = error?.message ?? `exit ${status}\n${String(stdout ?? '')}${String(stderr ?? '')}`
    throw new Error(`${command} ${args.join(' ')}: ${why}`)
  }
  return String(stdout)
}

/** Copies the jars named by a pom.xml from Maven's repositories. @param {string} pom @param {string} directory */
function fetchWithMaven(pom, directory) {
  rmSync(directory, { recursive: true, force: true })
  mkdirSync(directory, { recursive: true })
  runOrThrow('mvn', ['-q', '-B', '-f', pom, 'dependency:copy-dependencies', `-DoutputDirectory=${directory}`])
  writeFileSync(join(directory, '.complete'), '')
}

export const fetchJars = () => fetchWithMaven(join(javaDirectory, 'pom.xml'), jarsDirectory())

/** The directory of the Kafka Streams jar: KAFKA_JARS, or the one that scripts/peers.mjs fills. */
const streamsJars = () => process.env.KAFKA_JARS ?? join(cache, `streams-jars-${kafkaVersion}`)

export const streamsJarsComplete = () => process.env.KAFKA_JARS !== undefined || existsSync(join(streamsJars(), '.complete'))

export const fetchStreamsJars = () => fetchWithMaven(join(javaDirectory, 'streams', 'pom.xml'), streamsJars())

/** The directory of the jars of Kafka 3.9, the last release that decodes znodes: KAFKA39_JARS, or the one that scripts/peers.mjs fills. */
export const zkDataJars = () => process.env.KAFKA39_JARS ?? join(cache, 'zkdata-jars-3.9.1')

export const zkDataJarsComplete = () => process.env.KAFKA39_JARS !== undefined || existsSync(join(zkDataJars(), '.complete'))

export const fetchZkDataJars = () => fetchWithMaven(join(root, 'test', 'metadata', 'zookeeper', 'zkdata', 'pom.xml'), zkDataJars())

/** The directory of the jars of Kafka 4.3.1: KAFKA43_JARS, or the one that scripts/peers.mjs fills. */
export const kafka43Jars = () => process.env.KAFKA43_JARS ?? join(cache, 'test-jars-4.3.1')

export const kafka43JarsComplete = () => process.env.KAFKA43_JARS !== undefined || existsSync(join(kafka43Jars(), '.complete'))

export const fetchKafka43Jars = () => fetchWithMaven(join(javaDirectory, 'kafka43', 'pom.xml'), kafka43Jars())

export const kafka28Jars = () => join(cache, 'test-jars-2.8.2')

export const kafka28JarsComplete = () => existsSync(join(kafka28Jars(), '.complete'))

export const fetchKafka28Jars = () => fetchWithMaven(join(javaDirectory, 'kafka28', 'pom.xml'), kafka28Jars())

const minioVersion = '2025.01.20'
const minioDirectory = join(cache, `minio-${minioVersion}`)

/** The S3 server: MINIO_BINARY, or the one that scripts/peers.mjs installs. */
export const minioBinary = process.env.MINIO_BINARY ?? join(minioDirectory, 'bin', 'minio')

/** @param {string | string[]} spec packages with their versions @param {string} directory */
export function fetchFromCondaForge(spec, directory) {
  rmSync(directory, { recursive: true, force: true })
  runOrThrow('micromamba', [
    'create',
    '--yes',
    '--quiet',
    '--prefix',
    directory,
    '--override-channels',
    '--channel',
    'conda-forge',
    ...[spec].flat(),
  ])
}

export const fetchMinio = () => fetchFromCondaForge(`minio-server=${minioVersion}`, minioDirectory)

const seaweedVersion = '4.18'
const seaweedDirectory = join(cache, `seaweedfs-${seaweedVersion}`)

/** The second S3 server: SEAWEEDFS_BINARY, or the one that scripts/peers.mjs installs. */
export const seaweedBinary = process.env.SEAWEEDFS_BINARY ?? join(seaweedDirectory, 'bin', 'weed')

export const fetchSeaweed = () => fetchFromCondaForge(`seaweedfs=${seaweedVersion}`, seaweedDirectory)

const kubernetesVersion = '1.34.3'
const kubernetesDirectory = join(cache, `kubernetes-${kubernetesVersion}`)

/** @param {string} name etcd, kubectl, or a program of the control plane */
export const kubernetesBinary = (name) => join(kubernetesDirectory, 'bin', name)

export const kubernetesComplete = () => ['etcd', 'kubectl', 'kube-apiserver'].every((name) => existsSync(kubernetesBinary(name)))

export const fetchKubernetes = () =>
  fetchFromCondaForge(['etcd', `kubernetes-server=${kubernetesVersion}`, `kubernetes-client=${kubernetesVersion}`], kubernetesDirectory)

const nodeClientsSource = join(root, 'test', 'rig', 'node-clients')
const nodeClientsHash = createHash('sha1').update(readFileSync(join(nodeClientsSource, 'package-lock.json')))

/** Its node_modules has @confluentinc/kafka-javascript. */
export const nodeClientsDirectory = join(cache, `node-clients-${nodeClientsHash.digest('hex').slice(0, 16)}`)

export const nodeClientsComplete = () => existsSync(join(nodeClientsDirectory, '.complete'))

/**
 * The command line that runs a program that imports the packages of test/rig/node-clients by their names.
 * @param {string} program @param {...string} args
 */
export function nodeClientProgram(program, ...args) {
  return [process.execPath, '--import', join(nodeClientsSource, 'resolve.mjs'), program, ...args]
}

const nodeClientsModules = join(nodeClientsDirectory, 'node_modules')
const confluent = join(nodeClientsModules, '@confluentinc', 'kafka-javascript')
const librdkafka = join(confluent, 'deps', 'librdkafka')

/**
 * Confluent's install script downloads a binary from GitHub, or else the sources of OpenSSL and curl. This build needs only the package.
 * It leaves out TLS, Kerberos, zstd and optimization, and compiles the C++ files as one unit, to save minutes.
 */
function buildConfluentAddon() {
  const disabled = ['ssl', 'gssapi', 'curl', 'zstd', 'lz4-ext', 'optimization', 'debug-symbols'].map((name) => `--disable-${name}`)
  runOrThrow('bash', ['configure', '--no-download', ...disabled], { cwd: librdkafka })
  runOrThrow('make', ['-s', `-j${availableParallelism()}`, '-C', 'src', 'librdkafka.a'], { cwd: librdkafka })
  compileConfluentAddon(confluent, [join(librdkafka, 'src', 'librdkafka.a')])
}

/** @param {string} cwd the directory of the package that gets the addon @param {string[]} args name librdkafka's C library */
function compileConfluentAddon(cwd, args) {
  // The order matters: common.cc specializes templates, and librdkafka's files import a namespace with the addon's class names.
  const sources = new Set([
    join(confluent, 'src', 'common.cc'),
    ...filesBelow(join(confluent, 'src'), '.cc'),
    ...filesBelow(join(librdkafka, 'src-cpp'), '.cpp'),
  ])
  writeFileSync(join(cwd, 'addon.cc'), [...sources].map((file) => `#include "${file}"\n`).join(''))
  const include = join(process.execPath, '..', '..', 'include')
  const nan = join(nodeClientsModules, 'nan')
  const headers = [confluent, nan, include, join(include, 'node'), join(librdkafka, 'src'), join(librdkafka, 'src-cpp')]
  const flags = ['-std=c++23', '-w', '-shared', '-fPIC', ...headers.map((directory) => `-I${directory}`)]
  mkdirSync(join(cwd, 'build'))
  runOrThrow('g++', [...flags, '-o', 'build/confluent-kafka-javascript.node', 'addon.cc', ...args], { cwd })
}

/**
 * The directory of a copy of @confluentinc/kafka-javascript for benchmarks, which the first call builds. Its addon is optimized, and uses
 * Confluent's release build of librdkafka from the Python client.
 */
export function optimizedConfluentPackage() {
  const library = filesBelow(join(pythonEnvironment('requirements.txt'), 'lib'), '').find((file) => /\/librdkafka-[^/]*\.so/.test(file))
  if (library === undefined) throw new Error(`the Python client has no librdkafka; ${FETCH}`)
  return buildOnce('confluent-optimized', [library, join(confluent, 'package.json')], (out) => {
    for (const name of ['package.json', 'librdkafka.js', 'lib']) cpSync(join(confluent, name), join(out, name), { recursive: true })
    symlinkSync(nodeClientsModules, join(out, 'node_modules'))
    compileConfluentAddon(out, ['-O2', library, `-Wl,-rpath,${dirname(library)}`])
  })
}

/** @param {string} source the directory of the manifest and its lock file @param {string} directory */
function installPackages(source, directory) {
  mkdirSync(directory, { recursive: true })
  for (const file of ['package.json', 'package-lock.json']) copyFileSync(join(source, file), join(directory, file))
  runOrThrow('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefix', directory], { cwd: directory })
}

export function installNodeClients() {
  rmSync(nodeClientsDirectory, { recursive: true, force: true })
  installPackages(nodeClientsSource, nodeClientsDirectory)
  buildConfluentAddon()
  writeFileSync(join(nodeClientsDirectory, '.complete'), '')
}

const nodeSerializersSource = join(root, 'test', 'rig', 'node-serializers')
const nodeSerializersHash = createHash('sha1').update(readFileSync(join(nodeSerializersSource, 'package-lock.json')))

/** Its node_modules has the schema registry clients. Run them with nodeClientProgram(). */
export const nodeSerializersDirectory = join(cache, `node-serializers-${nodeSerializersHash.digest('hex').slice(0, 16)}`)

export const nodeSerializersComplete = () => existsSync(join(nodeSerializersDirectory, '.complete'))

export function installNodeSerializers() {
  installPackages(nodeSerializersSource, nodeSerializersDirectory)
  writeFileSync(join(nodeSerializersDirectory, '.complete'), '')
}

/** Installs locked packages once, and returns the parent of their node_modules. @param {string} name @param {string} source */
function installedOnce(name, source) {
  const hash = createHash('sha1').update(readFileSync(join(source, 'package-lock.json')))
  return maybeBuild(join(cache, `${name}-${hash.digest('hex').slice(0, 16)}`), (draft) => installPackages(source, draft))
}

/** A directory whose node_modules has BullMQ. Only a benchmark needs it, so the first call installs it. */
export const bullmqDirectory = () => installedOnce('bullmq', join(root, 'bench', 'queues', 'bullmq'))

/** A directory whose node_modules has pg and BullMQ, for the guides. The first call installs them. */
export const guidePackagesDirectory = () => installedOnce('guide-packages', join(root, 'test', 'rig', 'guide-packages'))

/** A directory whose node_modules has @testcontainers/kafka. Only the full tier needs it, so the first call installs it. */
export const testcontainersDirectory = () => installedOnce('testcontainers', join(root, 'test', 'rig', 'testcontainers'))

/** A directory whose node_modules has Bun, Deno, Jest, Vitest, webpack and Yarn. The first call installs them. */
export const toolchainsDirectory = () => installedOnce('toolchains', join(root, 'test', 'rig', 'toolchains'))

/** A directory whose node_modules has kafkajs 1.16. The first call installs it. */
export const kafkajs1Directory = () => installedOnce('kafkajs-1', join(root, 'test', 'rig', 'kafkajs-1'))

/** A directory whose node_modules has @platformatic/kafka 1.35. The first call installs it. */
export const platformatic1Directory = () => installedOnce('platformatic-1', join(root, 'test', 'rig', 'platformatic-1'))

/** A directory whose node_modules has Next.js. Only the full tier needs it, so the first call installs it. */
export const nextDirectory = () => installedOnce('next', join(root, 'test', 'rig', 'next'))

/** The prefix of Docker's command line and its Compose plug-in. Only the full tier needs them, so the first call installs them. */
export function dockerClientDirectory() {
  const [cliVersion, composeVersion] = ['28.3.1', '2.40.1']
  const directory = join(cache, `docker-${cliVersion}-compose-${composeVersion}`)
  if (!existsSync(join(directory, '.complete'))) {
    fetchFromCondaForge([`docker-cli=${cliVersion}`, `docker-compose=${composeVersion}`], directory)
    writeFileSync(join(directory, '.complete'), '')
  }
  return directory
}

const apicurioVersion = '2.6.13.Final'
const apicurioDirectory = join(cache, `apicurio-${apicurioVersion}`)
export const apicurioJar = join(apicurioDirectory, `apicurio-registry-app-${apicurioVersion}-runner.jar`)
export const schemaPythonRequirements = 'requirements-schemas.txt'

/** @param {string} artifact the Maven coordinates of a tar.gz file @param {string} directory */
function unpackFromMaven(artifact, directory) {
  const draft = `${directory}.${process.pid}`
  mkdirSync(draft, { recursive: true })
  runOrThrow('mvn', ['-q', '-B', 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${draft}`])
  runOrThrow('tar', ['xzf', ...readdirSync(draft)], { cwd: draft })
  renameSync(draft, directory)
}

export const fetchApicurio = () => unpackFromMaven(`io.apicurio:apicurio-registry-app:${apicurioVersion}:tar.gz:all`, apicurioDirectory)

export const keycloakVersion = '26.7.3'

/** The directory of kc.sh and kcadm.sh. Only the full tier needs them, so the first call fetches them. */
export function keycloakPrograms() {
  const name = `keycloak-${keycloakVersion}`
  const directory = join(cache, name)
  if (!existsSync(directory)) unpackFromMaven(`org.keycloak:keycloak-quarkus-dist:${keycloakVersion}:tar.gz`, directory)
  return join(directory, name, 'bin')
}

/** The directory of a minimal Debian: ODRADEK_DEBIAN_ROOT, or one that the first call fills from ODRADEK_DEBIAN_MIRROR. Needs root. */
export function debianRoot() {
  const directory = process.env.ODRADEK_DEBIAN_ROOT ?? join(cache, 'debian-bookworm')
  if (!existsSync(directory)) {
    const draft = `${directory}.${process.pid}`
    runOrThrow('debootstrap', ['--variant=minbase', 'bookworm', draft, process.env.ODRADEK_DEBIAN_MIRROR ?? 'http://deb.debian.org/debian'])
    // buildah copies the whole directory for each stage of a build.
    for (const path of ['var/cache/apt', 'usr/share/doc', 'usr/share/locale']) rmSync(join(draft, path), { recursive: true })
    renameSync(draft, directory)
  }
  return directory
}

/** Fetches the jars of a pom.xml once for each content, and returns their class path. @param {string} name a directory of test/rig/java */
function jarsFetchedOnce(name) {
  const pom = join(javaDirectory, name, 'pom.xml')
  const directory = join(cache, `${name}-jars-${hashOf([pom])}`)
  if (!existsSync(join(directory, '.complete'))) fetchWithMaven(pom, directory)
  return join(directory, '*')
}

/** The class path of MirrorMaker 2. Only a benchmark needs its jars, so the first call fetches them. */
export const mirrorMakerClassPath = () => jarsFetchedOnce('mirror-maker')

/** The class path of a Kafka Connect worker. Only the full tier needs its jars, so the first call fetches them. */
export const connectClassPath = () => jarsFetchedOnce('connect')

const debeziumVersion = '3.7.1.Final'

/** A worker's plugin.path with Debezium's PostgreSQL connector. Only the full tier needs it, so the first call fetches it. */
export function debeziumPluginPath() {
  const directory = join(cache, `debezium-${debeziumVersion}`)
  if (!existsSync(directory)) unpackFromMaven(`io.debezium:debezium-connector-postgres:${debeziumVersion}:tar.gz:plugin`, directory)
  return directory
}

/** The class path of the job in test/rig/java/flink. Only the full tier needs Flink's jars, so the first call fetches them. */
export function flinkClassPath() {
  const [jars, sources] = [jarsFetchedOnce('flink'), filesBelow(join(javaDirectory, 'flink'), '.java')]
  return [jars, buildOnce('flink', sources, (out) => javac(out, jars, sources))].join(delimiter)
}

/** The class path of test/rig/java/apicurio. Only the full tier needs its jars, so the first call fetches them. */
export function apicurioSerdesClassPath() {
  const [source, directory] = [join(javaDirectory, 'apicurio'), join(cache, `apicurio-serdes-jars-${apicurioVersion}`)]
  if (!existsSync(join(directory, '.complete'))) fetchWithMaven(join(source, 'pom.xml'), directory)
  const [jars, sources] = [join(directory, '*'), filesBelow(source, '.java')]
  return [jars, buildOnce('apicurio', sources, (out) => javac(out, jars, sources))].join(delimiter)
}

/** The class path of test/rig/java/protobuf. Apicurio Registry includes its libraries: Square's Wire, protobuf-java and Gson. */
export function protobufSerdeClassPath() {
  const jars = filesBelow(join(apicurioDirectory, 'lib'), '.jar')
    .filter((it) => /\/(com\.squareup\.|com\.google\.(protobuf|guava|code\.gson)\.|org\.jetbrains\.kotlin\.)[^/]*$/.test(it))
    .join(delimiter)
  const sources = filesBelow(join(javaDirectory, 'protobuf'), '.java')
  return [jars, buildCached(`protobuf-${apicurioVersion}-${jdkKey()}`, sources, (out) => javac(out, jars, sources))].join(delimiter)
}

/** The class path of a Kafka 3.9 server. Its jars have no logging backend, so it uses the baseline's. */
export function kafka39ClassPath() {
  const logging = readdirSync(jarsDirectory()).filter((name) => /^log4j-(api|core|slf4j-impl)-/.test(name))
  return [join(zkDataJars(), '*'), ...logging.map((name) => join(jarsDirectory(), name))].join(delimiter)
}

/** @param {string} directory @param {string} suffix @returns {string[]} */
function filesBelow(directory, suffix) {
  return readdirSync(directory, { withFileTypes: true })
    .flatMap((entry) => {
      const path = join(directory, entry.name)
      if (entry.isDirectory()) return filesBelow(path, suffix)
      return entry.name.endsWith(suffix) ? [path] : []
    })
    .sort()
}

/** @param {string[]} files @param {string} [salt] */
function hashOf(files, salt = '') {
  const hash = createHash('sha1').update(salt)
  for (const file of files) hash.update(relative(root, file)).update('\0').update(readFileSync(file)).update('\0')
  return hash.digest('hex').slice(0, 16)
}

/** Builds once per hash of the sources, in this checkout. Returns the directory. */
export const buildOnce = (name, files, build) => maybeBuild(join(builds, `${name}-${hashOf(files)}`), build)

/** Like `buildOnce`, but all checkouts share the result, so it must not refer to this one. The text of `build` is part of the key. */
export const buildCached = (name, files, build) => maybeBuild(join(cachedBuilds, `${name}-${hashOf(files, String(build))}`), build)

/** The build goes to a temporary directory first, so concurrent test files do not interfere. */
function maybeBuild(target, build) {
  if (!existsSync(target)) {
    const draft = `${target}.${process.pid}`
    rmSync(draft, { recursive: true, force: true })
    mkdirSync(draft, { recursive: true })
    try {
      build(draft)
    } catch (error) {
      rmSync(draft, { recursive: true })
      throw error
    }
    if (existsSync(target)) rmSync(draft, { recursive: true })
    else renameSync(draft, target)
  }
  return target
}

/**
 * Flags for a JVM that lives for seconds, in which the optimizing compiler and a parallel collector cost more than they save. Verifying
 * the bytecode of Kafka's jars would slow down every start.
 */
export const shortLivedJvm = [
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

/** Compiles Java sources into the directory `out`. @param {string} out @param {string} classPath @param {string[]} sources */
export function javac(out, classPath, sources) {
  runOrThrow('javac', [...shortLivedJvm.map((flag) => `-J${flag}`), '-proc:none', '-nowarn', '-d', out, '-cp', classPath, ...sources])
}

/** Changes when the JDK or Kafka's jars are replaced. */
function jdkKey() {
  const paths = [onPath('java') ?? '', jarsDirectory()].filter((path) => existsSync(path))
  return hashOf([], paths.map((path) => `${realpathSync(path)} ${statSync(path).mtimeMs}`).join())
}

/** The class data sharing archive of Kafka's jars, which scripts/peers.mjs builds. */
export const classArchive = () => join(cachedBuilds, `kafka-${kafkaVersion}-${jdkKey()}.jsa`)

/**
 * JVM flags that load Kafka's classes from the archive, in tests but not in measurements. The class path must start with Kafka's jars. The
 * JVM ignores an archive from another JDK or other jars; its warning is turned off, because tests parse the standard output.
 */
export const classArchiveFlags =
  isTestRun && existsSync(classArchive()) ? [`-XX:SharedArchiveFile=${classArchive()}`, '-Xlog:cds*=off'] : []

/** The class path of the programs in test/rig/java/src. Recompiles them if their sources changed. @param {string} [jars] to run them with */
export function javaClassPath(jars = jarsDirectory()) {
  const sources = filesBelow(join(javaDirectory, 'src'), '.java')
  const classes = buildCached(`java-${kafkaVersion}-${jdkKey()}`, sources, (out) => javac(out, join(jarsDirectory(), '*'), sources))
  return [join(jars, '*'), classes].join(delimiter)
}

/** The class path of the Kafka Streams application in test/rig/java/streams. Recompiles it if its sources changed. */
export function streamsClassPath() {
  const sources = filesBelow(join(javaDirectory, 'streams'), '.java')
  const jars = [jarsDirectory(), streamsJars()].map((directory) => join(directory, '*')).join(delimiter)
  const classes = buildCached(`streams-${kafkaVersion}-${jdkKey()}`, sources, (out) => javac(out, jars, sources))
  return [jars, classes].join(delimiter)
}

/** Builds the Go module in a directory of test/rig if needed, and returns the program's path. @param {string} module @param {string} name */
function goBinary(module, name) {
  const cwd = join(root, 'test', 'rig', module)
  const sources = [...filesBelow(cwd, '.go'), join(cwd, 'go.mod'), join(cwd, 'go.sum')]
  const env = { ...process.env, GOFLAGS: '-mod=readonly -buildvcs=false' }
  const directory = buildCached(module, sources, (out) => runOrThrow('go', ['build', '-o', join(out, name), '.'], { cwd, env }))
  return join(directory, name)
}

export const franzBinary = () => goBinary('go', 'franz')

export const saramaBinary = () => goBinary('sarama', 'sarama')

/** @param {string} client @param {() => string} build */
function missingGoClient(client, build) {
  if (onPath('go') === undefined) return `needs Go (for ${client})`
  try {
    build()
    return undefined
  } catch (error) {
    return `needs ${client}'s modules; ${FETCH} (${String(error).split('\n').at(-2) ?? ''})`
  }
}

/** Two versions of kafka-python cannot share a virtual environment, so the old one has its own requirements file. */
export const oldPythonRequirements = 'requirements-old.txt'

/** kafka-python 2.2 is idempotent, and uses the Produce version of kafkajs. */
export const python22Requirements = 'requirements-2.2.txt'

/** The Python of the virtual environment for a requirements file of test/rig/python; undefined if scripts/peers.mjs has not created it. */
export function python(requirements = 'requirements.txt') {
  const directory = pythonEnvironment(requirements)
  return existsSync(join(directory, '.complete')) ? join(directory, 'bin', 'python') : undefined
}

/** @param {string} requirements */
function pythonEnvironment(requirements) {
  const hash = createHash('sha1').update(readFileSync(join(pythonDirectory, requirements)))
  return join(cache, `test-python-${hash.digest('hex').slice(0, 16)}`)
}

/** Creates the environment and installs its requirements with pip. */
export function createPythonEnvironment(requirements = 'requirements.txt') {
  const directory = pythonEnvironment(requirements)
  rmSync(directory, { recursive: true, force: true })
  if (requirements === oldPythonRequirements) fetchFromCondaForge('python=3.11', directory)
  // Installing pip takes longer than most requirements, and the system's pip can install into the environment.
  else runOrThrow('python3', ['-m', 'venv', '--without-pip', directory])
  const pip = ['-m', 'pip', '--python', join(directory, 'bin', 'python')]
  runOrThrow('python3', [...pip, 'install', '--quiet', '--disable-pip-version-check', '-r', join(pythonDirectory, requirements)])
  writeFileSync(join(directory, '.complete'), '')
}

/** The command line that runs a program of test/rig/python. @param {string} program @param {...string} args */
export const pythonProgram = (program, ...args) => [python() ?? 'python3', join(pythonDirectory, program), ...args]

export const log4j = (file) => join(javaDirectory, file)

/** The path of a PostgreSQL server program, or undefined. Debian keeps them off PATH, in a directory for each version. @param {string} name */
export function postgresProgram(name) {
  const debian = '/usr/lib/postgresql'
  const versions = existsSync(debian) ? readdirSync(debian).sort((a, b) => Number(b) - Number(a)) : []
  return versions.map((version) => join(debian, version, 'bin', name)).find((path) => existsSync(path)) ?? onPath(name)
}

const missing = {
  zkdata: () => (zkDataJarsComplete() ? undefined : `needs the jars of Apache Kafka 3.9; ${FETCH}`),
  kafka28: () => (kafka28JarsComplete() ? undefined : `needs the jars of Apache Kafka 2.8; ${FETCH}`),
  kafka43: () => (kafka43JarsComplete() ? undefined : `needs the jars of Apache Kafka 4.3.1; ${FETCH}`),
  streams: () => (streamsJarsComplete() ? undefined : `needs the jar of Kafka Streams; ${FETCH}`),
  java() {
    if (onPath('java') === undefined || onPath('javac') === undefined) return 'needs a Java 25 JDK (java, javac)'
    if (!jarsComplete())
      return `needs the jars of Apache Kafka ${kafkaVersion}; ${FETCH} (requires Maven), or set KAFKA_JARS to their directory`
    return undefined
  },
  micromamba: () => (onPath('micromamba') === undefined ? 'needs micromamba' : undefined),
  maven: () => (onPath('mvn') === undefined ? 'needs Maven (Debian: apt-get install maven)' : undefined),
  python() {
    if (onPath('python3') === undefined) return 'needs Python 3 (for confluent-kafka and kafka-python)'
    return python() === undefined ? `needs confluent-kafka and kafka-python; ${FETCH} (requires pip and venv)` : undefined
  },
  oldPython() {
    if (python(oldPythonRequirements) !== undefined) return undefined
    return `needs kafka-python 2.0.2 and confluent-kafka 2.0.2; ${FETCH} (requires micromamba and pip)`
  },
  python22() {
    return python(python22Requirements) === undefined ? `needs kafka-python 2.2; ${FETCH} (requires Python 3, pip and venv)` : undefined
  },
  schemaRegistry() {
    const isInstalled = existsSync(apicurioJar) && python(schemaPythonRequirements) !== undefined
    return isInstalled ? undefined : `needs Apicurio Registry and Confluent's Python serializers; ${FETCH}`
  },
  serializers() {
    const isInstalled = nodeSerializersComplete() && python(schemaPythonRequirements) !== undefined
    return isInstalled ? undefined : `needs the Python and Node clients of schema registries; ${FETCH}`
  },
  nodeClients() {
    if (nodeClientsComplete()) return undefined
    return `needs @confluentinc/kafka-javascript; ${FETCH} (requires micromamba, make and g++)`
  },
  kcat() {
    return onPath('kcat') === undefined ? 'needs kcat (Debian: apt-get install kcat)' : undefined
  },
  postgres() {
    const isInstalled = postgresProgram('initdb') !== undefined && onPath('psql') !== undefined
    return isInstalled ? undefined : 'needs PostgreSQL (Debian: apt-get install postgresql)'
  },
  redis: () => (onPath('redis-server') === undefined ? 'needs Redis (Debian: apt-get install redis-server)' : undefined),
  cc: () => (onPath('cc') === undefined ? 'needs a C compiler (Debian: apt-get install g++)' : undefined),
  seaweedfs: () => (existsSync(seaweedBinary) ? undefined : `needs SeaweedFS; set SEAWEEDFS_BINARY, or ${FETCH} (requires micromamba)`),
  minio: () => (existsSync(minioBinary) ? undefined : `needs MinIO; set MINIO_BINARY, or ${FETCH} (requires micromamba)`),
  kubernetes: () => (kubernetesComplete() ? undefined : `needs Kubernetes's API server; ${FETCH} (requires micromamba)`),
  helm: () => (existsSync(helmProgram) || onPath('helm') !== undefined ? undefined : 'needs Helm (conda-forge: kubernetes-helm)'),
  compose: () => (onPath('docker-compose') === undefined ? 'needs docker-compose (Debian: apt-get install docker-compose)' : undefined),
  systemd: () => (onPath('systemd-analyze') === undefined ? 'needs systemd-analyze (Debian: apt-get install systemd)' : undefined),
  buildah() {
    const isReady = process.getuid?.() === 0 && onPath('buildah') !== undefined && onPath('debootstrap') !== undefined
    return isReady ? undefined : 'needs root, buildah and debootstrap (Debian: apt-get install buildah debootstrap)'
  },
  containers() {
    const isReady = process.getuid?.() === 0 && ['debootstrap', 'nc', 'tini'].every((name) => onPath(name) !== undefined)
    return isReady ? undefined : 'needs root, debootstrap, nc and tini (Debian: apt-get install debootstrap netcat-openbsd tini)'
  },
  apt: () => (process.arch === 'x64' && onPath('apt-get') !== undefined ? undefined : 'needs Debian on x64'),
  musl() {
    const succeeds = (command, ...args) => spawnSync(command, args).status === 0
    if (!succeeds('unshare', '--map-root-user', '--mount', 'true')) return 'needs unshare and user namespaces'
    const isInstalled = onPath('patchelf') !== undefined && succeeds('python3', '-c', 'import pip')
    return isInstalled ? undefined : 'needs patchelf and pip (Debian: apt-get install patchelf python3-pip)'
  },
  wine: () => (process.getuid?.() === 0 ? undefined : 'needs root, to give Wine its own /usr'),
  prometheus() {
    const isInstalled = onPath('prometheus') !== undefined && onPath('promtool') !== undefined
    return isInstalled ? undefined : 'needs Prometheus and promtool (Debian: apt-get install --no-install-recommends prometheus)'
  },
  zookeeper() {
    if (onPath('java') === undefined) return 'needs Java'
    return existsSync('/usr/share/java/zookeeper.jar')
      ? undefined
      : 'needs ZooKeeper (Debian: apt-get install --no-install-recommends zookeeper)'
  },
  franz: () => missingGoClient('franz-go', franzBinary),
  sarama: () => missingGoClient('sarama', saramaBinary),
}

/** Why a tool is unavailable, or undefined if it is installed. @param {keyof typeof missing} tool */
export const missingTool = (tool) => missing[tool]()

/**
 * The value for a test's `skip` option: false if all tools are installed, otherwise the reason.
 * @param {...keyof typeof missing} tools
 * @returns {false | string}
 */
export function without(...tools) {
  if (process.env.ODRADEK_NODE_ONLY === '1')
    throw new Error(`This test needs ${tools.join(', ')}, but npm test needs only Node. Start its file with // @tier integration.`)
  const reasons = tools.map((tool) => missing[tool]()).filter((reason) => reason !== undefined)
  if (reasons.length === 0) return false
  if (process.env.ODRADEK_REQUIRE_PEERS === '1') throw new Error(`ODRADEK_REQUIRE_PEERS=1, but this test ${reasons.join('; ')}`)
  return reasons.join('; ')
}
