// Runs an Apicurio registry that keeps its schemas in memory.
import { apicurioJar, shortLivedJvm } from './peers.mjs'
import { freePorts, spawnBound, until } from './processes.mjs'

/** Returns the URL of its Confluent-compatible API. The registry stops with the test. */
export async function startApicurio(t) {
  const [port] = await freePorts(1)
  const address = ['-Dquarkus.http.host=127.0.0.1', `-Dquarkus.http.port=${port}`]
  const registry = spawnBound(['java', ...shortLivedJvm, ...address, '-jar', apicurioJar], { stdio: 'ignore' })
  t.after(() => registry.kill('SIGKILL'))
  const url = `http://127.0.0.1:${port}/apis/ccompat/v7`
  await until('the registry responds', async () => (await fetch(`${url}/subjects`)).ok, { timeoutMs: 120_000, everyMs: 250 })
  return url
}
