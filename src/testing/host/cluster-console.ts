import { createConsole } from '../../admin/http/console.ts'
import { HttpListener, type Respond } from '../../admin/http/listener.ts'
import type { Log, Ports } from '../../base/ports.ts'
import type { HostedNode } from './hosted-node.ts'
import type { Incarnation } from './incarnation.ts'

type ClientPorts = Pick<Ports, 'clock' | 'network' | 'tlsStores'>

/** One address for the console of a test cluster. A broker serves it, and keeps its sessions, until a fault hits that broker. */
export function consoleListener(brokers: readonly HostedNode[], clientPorts: ClientPorts, log: Log): HttpListener {
  let current: { readonly incarnation: Incarnation; readonly respond: Respond } | null = null
  const pathPrefix = brokers[0]?.incarnation?.config.console.pathPrefix ?? ''
  return new HttpListener({ log, pathPrefix, connectionBudget: { add: () => {} } }, (request, bindings) => {
    const serving = brokers.flatMap((it) => (it.isServing ? (it.incarnation ?? []) : []))
    const incarnation = serving.find((it) => it === current?.incarnation) ?? serving[0]
    if (incarnation === undefined)
      return Response.json({ code: 'BROKER_NOT_AVAILABLE', message: 'Every broker is down, paused or isolated.' }, { status: 503 })
    if (current?.incarnation !== incarnation) current = { incarnation, respond: consoleOf(incarnation, clientPorts) }
    return current.respond(request, bindings)
  })
}

/** It has the clock and the network of a client, so that a request still ends after its broker was killed or paused. */
function consoleOf({ config, ports, broker, controller, exited }: Incarnation, clientPorts: ClientPorts): Respond {
  const stopped = new AbortController()
  void exited.then(() => stopped.abort())
  return createConsole({
    config,
    ports: { ...ports, ...clientPorts },
    broker,
    stopped: stopped.signal,
    supervisor: null,
    controllerStatus: () => Promise.resolve(controller?.status() ?? null),
  }).fetch
}
