// @needs own-process
// Configurations for the tests of `odradek storage`. The log directories are /a and /b.
import assert from 'node:assert/strict'
import { parseServerConfig } from '../config/parse-server-config.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { systemPorts } from './system/ports.ts'

export const { clock, entropy } = systemPorts({ write: () => {} })

const common = {
  'node.id': '1',
  'log.dirs': '/a,/b',
  'controller.listener.names': 'CONTROLLER',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
}
const controller = {
  ...common,
  'process.roles': 'broker,controller',
  listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  'advertised.listeners': 'PLAINTEXT://h1:9092,CONTROLLER://c1:9093',
}
const broker = { ...common, 'process.roles': 'broker', listeners: 'PLAINTEXT://h1:9092' }

export const staticController = { ...controller, 'controller.quorum.voters': '1@c1:9093' }
export const dynamicController = { ...controller, 'controller.quorum.bootstrap.servers': 'c1:9093' }
export const staticBroker = { ...broker, 'controller.quorum.voters': '2@c2:9093' }
export const dynamicBroker = { ...broker, 'controller.quorum.bootstrap.servers': 'c2:9093' }

export function configOf(properties: Record<string, string>): ServerConfig {
  const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value, line: 0 })))
  assert.ok('config' in parsed, JSON.stringify(parsed))
  return parsed.config
}
