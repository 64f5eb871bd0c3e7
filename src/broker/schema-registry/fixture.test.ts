import assert from 'node:assert/strict'
import { ClusterWorld, type ClusterWorldOptions } from '../../sim/cluster-world.ts'
import type { RegistryRequest } from './contract.ts'

export const actor = { principal: 'User:ANONYMOUS', address: '127.0.0.1', clientId: '' }
export const registryProperties = { 'odradek.schema.registry.listener': ':8081' }

/** An Avro record with the given optional fields. */
export function avro(name: string, ...fields: string[]): { schema: string } {
  return { schema: JSON.stringify({ type: 'record', name, fields: fields.map((it) => ({ name: it, type: 'int', default: 0 })) }) }
}

/** `line` is a method and a path. Resolves with the response's JSON. */
export async function send(world: ClusterWorld, id: number, line: string, body?: object, may: RegistryRequest['may'] = () => true) {
  const [method = '', path = ''] = line.split(' ')
  const registry = world.node(id).incarnation?.broker.schemaRegistry ?? assert.fail(`node ${id} is down`)
  return JSON.parse((await registry.handle({ method, path, body: JSON.stringify(body) ?? '', actor, may })).body)
}

/** The first request imports modules, which takes real time. */
export async function loadRegistries(world: ClusterWorld): Promise<void> {
  for (const id of world.nodes.keys()) await send(world, id, 'GET /')
}

/** Each request goes to the next node, so every test also reads one node's writes on another. */
export function clientOf(world: ClusterWorld) {
  let requests = 0
  const call = (line: string, body?: object, may?: RegistryRequest['may']) =>
    world.run(send(world, 1 + ((requests += 1) % world.nodes.size), line, body, may))
  const codeOf = async (...args: Parameters<typeof call>) => (await call(...args)).error_code ?? 200
  return { call, codeOf }
}

export async function startRegistry(nodes = 3, seed = 1, properties: Record<string, string> = {}, options: ClusterWorldOptions = {}) {
  const world = new ClusterWorld(
    nodes,
    seed,
    { ...registryProperties, 'offsets.topic.replication.factor': String(nodes), ...properties },
    options,
  )
  await world.startAll()
  await loadRegistries(world)
  return { world, ...clientOf(world) }
}
