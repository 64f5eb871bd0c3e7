// Dynamic configs as they appear in the log.
import { quoted } from '../../../base/log-text.ts'
import { isSensitive } from '../../../config/config-key.ts'
import { brokerKey } from '../../../config/layers.ts'
import { clientMetricsConfigs, groupConfigs, topicConfigs } from '../../../config/topic-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'

/** Quotes a name from a client unless it is a plain word. */
export function nameText(name: string): string {
  return /^[\w.-]{1,249}$/.test(name) ? name : quoted(name)
}

export function resourceText(type: number, name: string): string {
  switch (type) {
    case ResourceType.TOPIC:
      return `topic ${nameText(name)}`
    case ResourceType.BROKER:
      return name === '' ? 'all brokers' : `broker ${nameText(name)}`
    case ResourceType.BROKER_LOGGER:
      return `loggers of node ${nameText(name)}`
    case ResourceType.GROUP:
      return `group ${quoted(name)}`
    default:
      return `client metrics subscription ${quoted(name)}`
  }
}

/** An unknown key may hold a plug-in's secret, so its value is hidden too. */
export function valueText(type: number, name: string, value: string): string {
  if (type === ResourceType.BROKER_LOGGER) return /^[A-Z]{3,5}$/.test(value) ? value : '[hidden]'
  const key = keyOf(type, name)
  return key === undefined || isSensitive(key) ? '[hidden]' : quoted(value)
}

function keyOf(type: number, name: string) {
  if (type === ResourceType.TOPIC) return topicConfigs.get(name)
  if (type === ResourceType.BROKER) return brokerKey(name)
  return (type === ResourceType.GROUP ? groupConfigs : clientMetricsConfigs).get(name)
}
