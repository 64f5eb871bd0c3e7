import { Hono } from 'hono'
import { routePath } from 'hono/route'
import { ConsoleAccess } from './access/console-access.ts'
import { brokerHeader, tryOtherBroker } from './access/session-view.ts'
import type { ConsoleEnv, ConsoleNode } from './api/context.ts'
import { servedRoutes } from './api/dev.ts'
import { ApiError, apiErrorOf } from './api/errors.ts'
import { apiPrefix, type Route } from './api/route.ts'
import { apiRoutes } from './api/routes.ts'
import { type ConsoleFile, fileResponse, loadConsoleFiles, pageResponse } from './console-files.ts'
import { isFilePath, isViewPath } from './console-paths.ts'
import { rootUrlOf } from './path-prefix.ts'

export interface ConsoleOptions {
  readonly routes?: readonly Route[]
  /** The directory of the built files. */
  readonly directory?: string
}

/** Only for the entry files: the exports of another release's chunk may not fit the running script. */
const withoutHash = (path: string): string => path.replace(/index-[\w-]{8}\./, 'index-HASH.')

/** The console's files and its API. */
export function createConsole(node: ConsoleNode, options: ConsoleOptions = {}): Hono<ConsoleEnv> {
  const { config, ports } = node
  const routes = servedRoutes(options.routes ?? apiRoutes, node)
  const app = new Hono<ConsoleEnv>()
  app.use(async (http, next) => {
    await next()
    if (!http.res.headers.has('Cache-Control')) http.res.headers.set('Cache-Control', 'no-store')
  })
  if (!config.processRoles.includes('broker')) {
    const message = `Node ${config.nodeId} is a controller without the broker role. Send the request to a broker.`
    app.all('/api/*', (http) => http.json({ code: 'NOT_A_BROKER', message }, 404))
    return app.all('*', (http) =>
      http.html(controllerPage(node, rootUrlOf(http.env.incoming)), 404, { 'Content-Security-Policy': "default-src 'none'" }),
    )
  }

  const access = new ConsoleAccess({ ports, config, broker: () => node.broker, siblingOrigins: () => node.supervisor?.origins ?? [] })
  app.use(async (http, next) => {
    await next()
    if (http.req.path.startsWith('/api/')) http.res.headers.set(brokerHeader, String(config.nodeId))
    const isPage = !http.req.path.startsWith('/api/') && !isFilePath(http.req.path)
    for (const [name, value] of Object.entries(await access.headers(isPage))) http.res.headers.set(name, value)
  })
  app.use((http, next) => {
    access.screen(http.req.raw, http.env.incoming.socket)
    return next()
  })

  const patternOf = (route: Route): string => apiPrefix + route.path.replace(/\{(\w+)\}/g, ':$1')
  for (const route of routes) app.on(route.method, patternOf(route), (http) => route.respond({ node, access, http }))
  for (const pattern of new Set(routes.map(patternOf))) {
    const methods = routes.filter((it) => patternOf(it) === pattern).map((it) => it.method)
    app.all(pattern, (http) => {
      http.header('Allow', methods.join(', '))
      throw new ApiError(405, 'METHOD_NOT_ALLOWED', `Use ${methods.join(' or ')}.`)
    })
  }
  app.all('/api/*', () => {
    throw new ApiError(404, 'NOT_FOUND', `Unknown path. ${apiPrefix}/openapi.json lists the routes.`)
  })

  let loading: Promise<ReadonlyMap<string, ConsoleFile>> | null = null
  app.get('*', async (http) => {
    const { path } = http.req
    loading ??= loadConsoleFiles(options.directory).catch((error: unknown) => {
      loading = null
      throw error
    })
    const files = await loading
    const file = files.get(isFilePath(path) ? path : '/index.html')
    if (file !== undefined && isFilePath(path)) return fileResponse(http, file)
    if (file !== undefined) return pageResponse(http, file, rootUrlOf(http.env.incoming), isViewPath(path) ? 200 : 404)
    // During a rolling upgrade behind a load balancer, the page may come from a broker whose script and styles have other hashes.
    const substitute = [...files].find(([name]) => withoutHash(name) === withoutHash(path))?.[1]
    if (substitute !== undefined) return fileResponse(http, { ...substitute, isImmutable: false })
    if (files.size > 0) throw new ApiError(404, 'NOT_FOUND', 'Unknown file. Reload the page.')
    loading = null
    throw new ApiError(404, 'NOT_FOUND', "The console is not built. Run 'npm run build'.")
  })
  app.all('*', (http) => {
    http.header('Allow', 'GET, HEAD')
    throw new ApiError(405, 'METHOD_NOT_ALLOWED', 'Use GET or HEAD.')
  })
  app.onError((error, http) => {
    const { status, code, message } = apiErrorOf(error, ports.log, routePath(http))
    // A load balancer that works on connections then chooses another broker.
    if (code === tryOtherBroker) http.header('Connection', 'close')
    // A Basic challenge would open the browser's own login dialog, whose credentials outlive a logout.
    return http.json({ code, message }, status, status === 401 ? { 'WWW-Authenticate': 'Bearer realm="odradek"' } : {})
  })
  return app
}

function controllerPage({ config }: ConsoleNode, rootUrl: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Odradek controller ${config.nodeId}</title>
<h1>Open the console on a broker</h1>
<p>Node ${config.nodeId} is a controller without the broker role. Each broker serves the console at the address in its <code>odradek.http.listener</code>.</p>
<p>This node serves its <a href="${rootUrl}metrics">metrics</a> and <a href="${rootUrl}health/in-sync">health checks</a>.</p>
</html>
`
}
