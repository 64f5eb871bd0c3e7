// Fetches and builds the stock clients for the integration tests: Kafka's jars (Maven), the Java programs (javac), the Go programs
// (Go), the Python clients (pip), Node clients (npm, g++), a schema registry (Maven), S3 servers and Kubernetes (micromamba), and a minimal
// Debian (debootstrap). Exits 1 if any step fails.
//   node scripts/peers.mjs
//   node scripts/peers.mjs go python        only these groups of steps; different groups can run at the same time
//   node scripts/peers.mjs full             Kafka Connect, Debezium and Flink, which only the full tier needs and no other call fetches
import { existsSync } from 'node:fs'
import {
  apicurioJar,
  classArchive,
  connectClassPath,
  debeziumPluginPath,
  debianRoot,
  fetchApicurio,
  fetchJars,
  fetchKafka28Jars,
  fetchKafka43Jars,
  fetchKubernetes,
  fetchMinio,
  fetchSeaweed,
  fetchStreamsJars,
  fetchZkDataJars,
  flinkClassPath,
  franzBinary,
  guidePackagesDirectory,
  installNodeClients,
  installNodeSerializers,
  javaClassPath,
  jarsComplete,
  kafka28JarsComplete,
  kafka43JarsComplete,
  kubernetesComplete,
  createPythonEnvironment,
  minioBinary,
  missingTool,
  nodeClientsComplete,
  nodeSerializersComplete,
  oldPythonRequirements,
  onPath,
  protobufSerdeClassPath,
  python,
  python22Requirements,
  saramaBinary,
  schemaPythonRequirements,
  seaweedBinary,
  streamsClassPath,
  streamsJarsComplete,
  toolchainsDirectory,
  without,
  zkDataJarsComplete,
} from '../test/rig/peers.mjs'
import { muslDirectory, unsupportedNode } from '../test/rig/platforms.mjs'
import { releasedArchive, releasedMain, releases, withoutHistory } from '../test/rig/released.mjs'
import { maybeInstall } from './lib/compile.mjs'
import { prepare } from './prepare.mjs'

delete process.env.ODRADEK_REQUIRE_PEERS
let failed = 0

/** @param {string} what @param {() => unknown} run */
async function step(what, run) {
  const started = Date.now()
  try {
    await run()
    process.stdout.write(`ok   ${what} ${((Date.now() - started) / 1000).toFixed(1)} s\n`)
  } catch (error) {
    failed += 1
    process.stdout.write(`FAIL ${what}: ${error instanceof Error ? error.message : String(error)}\n`)
  }
}

async function prepareJava() {
  await step("Kafka's jars", () => {
    if (!jarsComplete()) fetchJars()
  })
  await step("Kafka 3.9's jars, for its znode decoders and clients", () => {
    if (!zkDataJarsComplete()) fetchZkDataJars()
  })
  await step("Kafka 2.8's jars, for odradek/client", () => {
    if (!kafka28JarsComplete()) fetchKafka28Jars()
  })
  await step("Kafka 4.3.1's jars, for mixed clusters", () => {
    if (!kafka43JarsComplete()) fetchKafka43Jars()
  })
  await step('Apicurio Registry', () => {
    if (!existsSync(apicurioJar)) fetchApicurio()
  })
  await step('the jars of Kafka Streams', () => {
    if (!streamsJarsComplete()) fetchStreamsJars()
  })
  await step('Java programs of test/rig/java', () => javaClassPath())
  await step('Kafka Streams application of test/rig/java/streams', () => streamsClassPath())
  await step('Protobuf serializer of test/rig/java/protobuf', () => protobufSerdeClassPath())
}

async function prepareGo() {
  await step('franz-go program of test/rig/go', () => franzBinary())
  await step('sarama program of test/rig/sarama', () => saramaBinary())
}

async function preparePython() {
  await step('Python packages of test/rig/python', () => {
    if (python() === undefined) createPythonEnvironment()
  })
  await step('kafka-python 2.2', () => {
    if (python(python22Requirements) === undefined) createPythonEnvironment(python22Requirements)
  })
  await step("Confluent's Python serializers", () => {
    if (python(schemaPythonRequirements) === undefined) createPythonEnvironment(schemaPythonRequirements)
  })
}

async function prepareConda() {
  await step('MinIO, an S3 server', () => {
    if (!existsSync(minioBinary)) fetchMinio()
  })
  await step('SeaweedFS, another S3 server', () => {
    if (!existsSync(seaweedBinary)) fetchSeaweed()
  })
  await step("Kubernetes's API server", () => {
    if (!kubernetesComplete()) fetchKubernetes()
  })
  await step('kafka-python 2.0.2 and confluent-kafka 2.0.2, on Python 3.11', () => {
    if (python(oldPythonRequirements) === undefined) createPythonEnvironment(oldPythonRequirements)
  })
  await step('an unsupported Node', () => unsupportedNode())
  await step('Node clients of test/rig/node-clients', () => {
    if (!nodeClientsComplete()) installNodeClients()
  })
}

async function prepareNpm() {
  await step('Node serializers of test/rig/node-serializers', () => {
    if (!nodeSerializersComplete()) installNodeSerializers()
  })
  await step('pg and BullMQ of test/rig/guide-packages', () => guidePackagesDirectory())
  await step('runtimes and tools of test/rig/toolchains', () => toolchainsDirectory())
  // Two tests that start together would otherwise both build an archive.
  for (const version of ['0.5.0', '0.6.0', '0.7.0', '0.8.0'])
    if (withoutHistory(releases[version]) === false) await step(`the archive of release ${version}`, () => releasedArchive(version))
}

async function prepareReleases() {
  maybeInstall()
  for (const [version, commit] of Object.entries(releases))
    if (withoutHistory(commit) === false) await step(`the build of release ${version}`, () => releasedMain(commit))
}

async function prepareDebian() {
  if ((missingTool('apt') ?? missingTool('musl')) === undefined) await step('Node for musl', () => muslDirectory())
  if (missingTool('buildah') === undefined) await step('a minimal Debian, the base of the image', () => debianRoot())
}

async function prepareFullTier() {
  await step('the jars of Kafka Connect', () => connectClassPath())
  await step("Debezium's PostgreSQL connector", () => debeziumPluginPath())
  await step('Flink job of test/rig/java/flink', () => flinkClassPath())
}

/** Only one of these groups uses Maven, and only one micromamba, so that no two processes write to their caches. */
const defaultGroups = {
  java: prepareJava,
  go: prepareGo,
  python: preparePython,
  conda: prepareConda,
  npm: prepareNpm,
  debian: prepareDebian,
  releases: prepareReleases,
}
/** `full` uses Maven too, so it must not run beside `java`. */
const groups = { ...defaultGroups, full: prepareFullTier }
const named = process.argv.slice(2)
if (!named.every((name) => Object.hasOwn(groups, name))) {
  process.stderr.write(`usage: node scripts/peers.mjs [${Object.keys(groups).join(' | ')}]…\n`)
  process.exit(64)
}
for (const name of named.length > 0 ? named : Object.keys(defaultGroups)) await groups[name]()

if (named.length === 0) {
  await step("class data sharing archive of Kafka's jars", async () => {
    if (existsSync(classArchive())) return
    // The cluster harness loads the compiled project.
    prepare()
    const { buildClassArchive } = await import('../test/rig/class-archive.mjs')
    await buildClassArchive()
  })
  await step('kcat', () => {
    if (onPath('kcat') === undefined) throw new Error(String(without('kcat')))
  })
  await step('ZooKeeper', () => {
    const reason = without('zookeeper')
    if (reason !== false) throw new Error(reason)
  })
}
process.exit(failed === 0 ? 0 : 1)
