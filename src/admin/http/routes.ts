import type { HttpBindings } from '@hono/node-server'
import type { Context, Hono } from 'hono'
import { lazyPackage } from '../../base/lazy-package.ts'
import type { Log } from '../../base/ports.ts'
import type { ScrapeOptions } from '../../base/metrics/writer.ts'
import type { MetricsAccess } from './access/metrics-access.ts'
import { type HealthCheck, healthChecks, type Reason } from './health.ts'

const hono = lazyPackage<{ readonly Hono: typeof Hono }>('hono')

/** All that the routes may ask of the node. */
export interface ServedNode {
  /** The metrics in Prometheus's text format. Rejects with RangeError for an unknown family. */
  scrape(options: ScrapeOptions): Promise<string>
  /** The reasons why the check fails; empty if it passes. */
  check(check: HealthCheck): Promise<readonly Reason[]>
}

interface MonitoringEnv {
  readonly Bindings: HttpBindings
}

/**
 * The routes of a node, which only read. Metrics and the reasons of a check can name topics and groups, so a request for one of `publicHosts`
 * gets neither. A probe gets the status of a check under any host name, and without a login.
 */
export function routes(node: ServedNode, log: Log, publicHosts: readonly string[], access: MetricsAccess): Hono<MonitoringEnv> {
  const publicNames = new Set(publicHosts.map(hostNameOf))
  // A proxy may route by the name in an absolute request target, and forward any Host, so the value of X-Forwarded-Host proves nothing.
  // The sidecars of a mesh do not add that header. A match only withholds data, so a forged header gains nothing.
  const isPublic = ({ req }: Context): boolean =>
    publicNames.size > 0 && (req.header('x-forwarded-host') !== undefined || publicNames.has(hostNameOf(req.header('host') ?? '')))
  const app = new (hono().Hono)<MonitoringEnv>()
  app.use(async (c, next) => {
    c.header('Cache-Control', 'no-store')
    c.header('X-Content-Type-Options', 'nosniff')
    await next()
  })
  const scrape = async (c: Context<MonitoringEnv>, options: ScrapeOptions): Promise<Response> => {
    if (isPublic(c))
      return c.json(
        { error: "Metrics are not served under a public host name, or with X-Forwarded-Host. Use the node's own address." },
        404,
      )
    const admission = await access.admit(c.req.raw, c.env.incoming.socket)
    if (admission.kind === 'refused') {
      // A Basic challenge would open the browser's own login dialog, whose credentials would then log it in to the console too.
      if (admission.status === 401) c.header('WWW-Authenticate', 'Bearer realm="odradek"')
      return c.json({ error: admission.reason }, admission.status)
    }
    try {
      const text = await node.scrape({ ...options, withholdsNames: admission.withholdsNames })
      return c.body(text, 200, { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' })
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      return c.json({ error: error.message }, 400)
    }
  }
  app.get('/metrics', (c) => scrape(c, {}))
  app.get('/metrics/detailed', (c) => scrape(c, { detailed: true, families: c.req.queries('family') ?? [] }))
  for (const check of healthChecks) {
    app.get(`/health/${check}`, async (c) => {
      const reasons = await node.check(check)
      if (reasons.length === 0) return c.json({ status: 'ok', reasons })
      const showsReasons = !isPublic(c) && access.hosts.accepts(c.req.raw)
      return c.json({ status: 'failing', reasons: showsReasons ? reasons : [] }, 503)
    })
  }
  const paths = app.routes.filter((it) => it.method === 'GET').map((it) => it.path)
  for (const path of paths) app.all(path, (c) => c.json({ error: 'Use GET or HEAD.' }, 405, { Allow: 'GET, HEAD' }))
  app.notFound((c) => c.json({ error: 'Unknown path.', paths }, 404))
  app.onError((error, c) => {
    log.write('error', 'request-failed', `The HTTP request for ${c.req.path} failed: ${error.stack ?? error.message}`)
    return c.json({ error: 'The node hit an unexpected error. See its log.' }, 500)
  })
  return app
}

/** Proxies ignore the letter case, the port and a final dot when they choose a route. */
function hostNameOf(host: string): string {
  const [name = ''] = /^(?:\[[^\]]*\]|[^:]*)/.exec(host.trim()) ?? []
  return name.toLowerCase().replace(/\.$/, '')
}
