// The programs that run stock clients through a switch of sites. Each role has one client with default settings, which is never replaced.
//   plain, idempotent        write "ID:SEQUENCE" to the partitions of `produced` in turn, and do not repeat a failed send
//   transactional            does the same in transactions of `transactionSize` records; aborts after an error, and stops if that fails
//   classic, kip848, share   read `input` in the group ID
//   assign                   reads `input` without a group
//   streams, streams-eos     count the records of each partition of `input`, and write "VALUE:COUNT" to the topic ID
// In the integration tier, `consumerSettings` below replaces one default.
// ID is "CLIENT.ROLE". A program takes the plan of ./load.mjs, and reports as described in test/broker/clients/application.mjs.
import { join } from 'node:path'
import { streamsProgram } from '../../../rig/java.mjs'
import { franzBinary, nodeClientProgram, oldPythonRequirements, python, pythonProgram } from '../../../rig/peers.mjs'
import { runsAllVariants } from '../../../rig/variants.mjs'

export const producerRoles = ['plain', 'idempotent', 'transactional']
export const streamsRoles = ['streams', 'streams-eos']
export const groupRoles = ['classic', 'kip848', 'share', ...streamsRoles]
const common = [...producerRoles, 'classic']
const script = (name) => join(import.meta.dirname, 'node', `${name}.mjs`)

/** `title` is the name in the manual's table, and `needs` names tools of rig/peers.mjs. */
export const clients = {
  odradek: {
    title: 'odradek/client',
    needs: [],
    roles: ['idempotent', 'transactional', 'kip848', 'assign'],
    program: () => [process.execPath, script('odradek')],
  },
  java: {
    title: 'Java 4.4',
    needs: ['java', 'streams'],
    roles: [...common, 'kip848', 'share', 'assign', ...streamsRoles],
    program: () => streamsProgram('odradek.streams.SiteSwitch'),
  },
  librdkafka: {
    title: 'librdkafka 2.16',
    needs: ['python'],
    roles: [...common, 'kip848', 'assign'],
    program: () => pythonProgram('site_switch.py', 'confluent-kafka'),
  },
  'librdkafka-old': {
    title: 'librdkafka 2.0',
    needs: ['oldPython'],
    roles: [...common, 'assign'],
    program: () => pythonProgram('site_switch.py', 'confluent-kafka').with(0, python(oldPythonRequirements)),
    // After a redirect, a member can stay outside its group until its session times out, by default after 45 s.
    consumerSettings: runsAllVariants ? {} : { 'session.timeout.ms': 15_000 },
  },
  'confluent-js': {
    title: '@confluentinc/kafka-javascript 1.11',
    needs: ['nodeClients'],
    roles: [...common, 'kip848'],
    // See buildConfluentAddon() in rig/peers.mjs.
    lacksTls: true,
    program: () => nodeClientProgram(script('confluent')),
  },
  kafkajs: { title: 'kafkajs 2.2', needs: [], roles: common, program: () => [process.execPath, script('kafkajs')] },
  platformatic: {
    title: '@platformatic/kafka 2.15',
    needs: [],
    roles: [...common, 'kip848'],
    program: () => [process.execPath, script('platformatic')],
  },
  'franz-go': {
    title: 'franz-go 1.22',
    needs: ['franz'],
    roles: [...common, 'share', 'assign'],
    program: () => [franzBinary(), 'site-switch'],
  },
  'kafka-python': {
    title: 'kafka-python 3.0',
    needs: ['python'],
    roles: [...common, 'assign'],
    program: () => pythonProgram('site_switch.py', 'kafka-python'),
  },
}
