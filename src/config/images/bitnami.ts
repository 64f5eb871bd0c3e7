// The defaults that Bitnami's image gives a node. It starts from Kafka's sample file, so its users omit settings that other images need.
import { type Environment, isBitnamiSetting, type VariableEntry } from '../environment.ts'

const ownVariables: ReadonlySet<string> = new Set(['ALLOW_PLAINTEXT_LISTENER', 'KAFKA_ENABLE_KRAFT', 'KAFKA_KRAFT_CLUSTER_ID'])

type Settings = Map<string, string>

export function isForBitnami(environment: Environment): boolean {
  return Object.keys(environment).some((it) => isBitnamiSetting(it) || ownVariables.has(it))
}

/** Returns the settings that Bitnami's image would add to `given`. */
export function bitnamiDefaults(environment: Environment, given: readonly VariableEntry[]): readonly VariableEntry[] {
  const own: Settings = new Map(given.map((it) => [it.name, it.value]))
  const settings: Settings = new Map(own)
  addRoles(settings, environment)
  addControllerListener(settings)
  addInterBrokerListener(settings)
  addSoleVoter(settings, environment)
  const added = [...settings].filter(([name]) => !own.has(name))
  return added.map(([name, value]) => ({ name, value, line: 0, variable: "the default of Bitnami's image" }))
}

/** The releases that asked for ALLOW_PLAINTEXT_LISTENER ran a combined node unless they were given ZooKeeper. Later ones have no default. */
function addRoles(settings: Settings, environment: Environment): void {
  const isOn = (variable: string, standard: string): boolean => /^(yes|true|1)$/i.test(environment[variable]?.trim() ?? standard)
  if (settings.has('zookeeper.connect') || !isOn('ALLOW_PLAINTEXT_LISTENER', 'no') || !isOn('KAFKA_ENABLE_KRAFT', 'yes')) return
  setDefault(settings, 'process.roles', 'broker,controller')
  setDefault(settings, 'node.id', settings.get('broker.id') ?? '1')
}

function addControllerListener(settings: Settings): void {
  if (!settings.has('process.roles')) return
  setDefault(settings, 'controller.listener.names', 'CONTROLLER')
  // Otherwise the listeners follow the advertised ones.
  if (isCombined(settings) && controllerPort(settings, 'advertised.listeners') === undefined)
    setDefault(settings, 'listeners', 'PLAINTEXT://:9092,CONTROLLER://:9093')
}

function addInterBrokerListener(settings: Settings): void {
  const names = itemsOf(settings, 'listeners').map((it) => it.split(':')[0])
  const lacksListener = !names.includes('PLAINTEXT') && !settings.has('security.inter.broker.protocol')
  if (lacksListener && names.includes('INTERNAL')) setDefault(settings, 'inter.broker.listener.name', 'INTERNAL')
}

/** A node that names no other controller is its own quorum. */
function addSoleVoter(settings: Settings, environment: Environment): void {
  const namesQuorum = controllerCount(settings) > 0 || environment['KAFKA_INITIAL_CONTROLLERS'] !== undefined
  const id = settings.get('node.id') ?? settings.get('broker.id')
  const port = controllerPort(settings, 'listeners')
  if (namesQuorum || !isCombined(settings) || id === undefined || port === undefined) return
  settings.set('controller.quorum.voters', `${id}@localhost:${port}`)
}

function controllerCount(settings: Settings): number {
  return Math.max(itemsOf(settings, 'controller.quorum.voters').length, itemsOf(settings, 'controller.quorum.bootstrap.servers').length)
}

function controllerPort(settings: Settings, key: string): string | undefined {
  const [name] = itemsOf(settings, 'controller.listener.names')
  const listener = itemsOf(settings, key).find((it) => it.startsWith(`${name}://`))
  return listener?.split(':').at(-1)
}

function isCombined(settings: Settings): boolean {
  const roles = itemsOf(settings, 'process.roles')
  return roles.includes('broker') && roles.includes('controller')
}

function itemsOf(settings: Settings, key: string): readonly string[] {
  const items = (settings.get(key) ?? '').split(',').map((it) => it.trim())
  return items.filter((it) => it !== '')
}

function setDefault(settings: Settings, name: string, value: string): void {
  if (!settings.has(name)) settings.set(name, value)
}
