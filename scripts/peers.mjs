// Fetches and builds the stock clients for the integration tests: Kafka's jars (Maven), the Java programs (javac), the franz-go program
// (Go) and the Python clients (pip). Reports each missing tool, and exits 1 if any step fails.
//   node scripts/peers.mjs
import {
  fetchJars,
  fetchZkDataJars,
  franzBinary,
  javaClassPath,
  jarsComplete,
  createPythonEnvironment,
  oldPythonRequirements,
  onPath,
  python,
  without,
  zkDataJarsComplete,
} from '../test/rig/peers.mjs'

delete process.env.ODRADEK_REQUIRE_PEERS
let failed = 0

/** @param {string} what @param {() => unknown} run */
function step(what, run) {
  const started = Date.now()
  try {
    run()
    process.stdout.write(`ok   ${what} ${((Date.now() - started) / 1000).toFixed(1)} s\n`)
  } catch (error) {
    failed += 1
    process.stdout.write(`FAIL ${what}: ${error instanceof Error ? error.message : String(error)}\n`)
  }
}

step("Kafka's jars", () => {
  if (!jarsComplete()) fetchJars()
})
step("Kafka 3.9's jars, for its znode decoders", () => {
  if (!zkDataJarsComplete()) fetchZkDataJars()
})
step('Java programs of test/java', () => javaClassPath())
step('franz-go program of test/go', () => franzBinary())
step('Python packages of test/python', () => {
  if (python() === undefined) createPythonEnvironment()
})
step('kafka-python 2.0.2', () => {
  if (python(oldPythonRequirements) === undefined) createPythonEnvironment(oldPythonRequirements)
})
step('kcat', () => {
  if (onPath('kcat') === undefined) throw new Error(String(without('kcat')))
})
step('ZooKeeper', () => {
  const reason = without('zookeeper')
  if (reason !== false) throw new Error(reason)
})
process.exit(failed === 0 ? 0 : 1)
