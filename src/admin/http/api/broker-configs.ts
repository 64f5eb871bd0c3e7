import * as v from 'valibot'
import type { NodeId } from '../../../base/units.ts'
import type { ResourceChanges } from '../../../network/client/configs.ts'
import { describeBrokerChanges, describeBrokerSettings, liveBrokers, mayBeSecret } from '../../broker-settings.ts'
import { changeConfigs } from '../../propagation.ts'
import { commandLine } from './command.ts'
import { acceptedLoss, changesOf, configAlteration, configChanges, impactOf } from './config-changes.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { requireLoginIfSecured } from './permissions.ts'
import { recordLoss, refusingQuery } from './record-loss.ts'
import { change, described, integerParam, route, type Shape } from './route.ts'

const brokerConfigs = v.object({
  broker: v.number(),
  liveBrokers: v.array(v.number()),
  configs: v.array(
    v.object({
      name: v.string(),
      value: described(v.nullable(v.string()), 'Null if unset or sensitive.'),
      source: described(v.string(), "Kafka's ConfigSource, such as STATIC_BROKER_CONFIG."),
      isSensitive: v.boolean(),
      updateMode: v.picklist(['read-only', 'per-broker', 'cluster-wide']),
      documentation: v.string(),
    }),
  ),
})
export type BrokerConfigs = Shape<typeof brokerConfigs>

const scope = described(v.nullable(v.number()), 'Null stands for the defaults of all brokers.')
const brokerChanges = v.strictObject({ broker: scope, ...configChanges.entries })

/** A request to any other broker would wait until it times out. */
function requireLive(broker: NodeId, live: readonly NodeId[]): void {
  if (!live.includes(broker))
    throw new ApiError(404, 'BROKER_NOT_AVAILABLE', `Broker ${broker} is not running. The live brokers are ${live.join(', ')}.`)
}

async function resourceOf({ admin }: RequestContext, body: Shape<typeof brokerChanges>): Promise<ResourceChanges> {
  const changes = changesOf(body)
  // The preview and its command would show the value.
  const secret = changes.find((it) => mayBeSecret(it.name))
  if (secret !== undefined)
    throw new ApiError(400, 'INVALID_CONFIG', `${secret.name} is a secret or an unknown property. Change it with 'odradek config'.`)
  if (body.broker !== null) requireLive(body.broker, await liveBrokers(admin))
  return { type: 'broker', name: String(body.broker ?? ''), changes }
}

function commandOf(context: RequestContext, body: Shape<typeof brokerChanges>): string {
  const target = body.broker === null ? ['--cluster'] : ['--broker', String(body.broker)]
  return Object.entries({ set: body.set.map((it) => `${it.name}=${it.value}`), delete: body.delete })
    .filter(([, operands]) => operands.length > 0)
    .map(([verb, operands]) => commandLine(context, ['config', verb, ...target, ...operands]))
    .join(' && ')
}

export const brokerConfigRoutes = [
  route({
    id: 'getBrokerConfigs',
    method: 'GET',
    path: '/broker-configs',
    summary: "Describe a broker's configuration, including defaults and without secrets.",
    query: v.object({ broker: v.optional(described(integerParam(0), 'Defaults to the broker that serves the request.')) }),
    response: brokerConfigs,
    async handle({ admin, node }, { query: { broker = node.config.nodeId } }) {
      const live = await liveBrokers(admin)
      requireLive(broker, live)
      return { broker, liveBrokers: live, configs: await describeBrokerSettings(admin, broker) }
    },
  }),
  change({
    id: 'alterBrokerConfigs',
    method: 'PATCH',
    path: '/broker-configs',
    summary: 'Set or remove dynamic properties of one broker or of all. Secrets are refused.',
    query: refusingQuery,
    body: brokerChanges,
    audit: ({ body }) =>
      [
        `broker ${body.broker ?? 'defaults'}`,
        ...body.set.map(({ name, value }) => (mayBeSecret(name) ? `set ${name}` : `set ${name}=${value}`)),
        ...body.delete.map((it) => `delete ${it}`),
      ].join(', '),
    guard: requireLoginIfSecured,
    impact: configAlteration,
    response: v.object({ broker: scope, loss: recordLoss }),
    async preview(context, { body }) {
      const resource = await resourceOf(context, body)
      const changes = await describeBrokerChanges(context.admin, resource)
      return { command: commandOf(context, body), changes, ...(await impactOf(context.admin, resource, body.allowLoss)) }
    },
    async apply(context, { query: { bound }, body }) {
      const resource = await resourceOf(context, body)
      const { loss } = await acceptedLoss(context.admin, resource, body.allowLoss, bound)
      await changeConfigs(context.admin, resource)
      return { broker: body.broker, loss }
    },
  }),
]
