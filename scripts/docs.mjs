// Builds the manual as a site in site/.build/html, and serves it on this machine. Only the first run needs the npm registry.
//   npm run docs                                builds and serves
//   npm run docs -- --port 8000                 another port than 4173; 0 takes a free one
//   npm run docs -- --build                     only builds
//   npm run docs -- --build --base /odradek/    for a web server that has the site below a path
import { once } from 'node:events'
import { createServer } from 'node:http'
import { optionsOf } from './lib/options.mjs'
import { installSiteTools } from './lib/site-tools.mjs'

function fail(message, status) {
  process.stderr.write(`${message}\n`)
  process.exit(status)
}

const options = optionsOf({ build: { type: 'boolean' }, base: { type: 'string' }, port: { type: 'string', default: '4173' } })
if (!/^\d+$/.test(options.port) || Number(options.port) > 65535) fail('--port must be a number from 0 to 65535.', 64)
if (options.base !== undefined && !options.build) fail('--base needs --build.', 64)
if (options.base !== undefined && !/^\/([^/]+\/)*$/.test(options.base)) fail('--base must start and end with a slash.', 64)

async function build() {
  installSiteTools()
  const { buildSite, siteHandler } = await import('../site/site.mjs')
  await buildSite(options.base)
  return siteHandler()
}

/** Takes the port before the build, which is slow and replaces the files of a server that is already running. Returns the URL. */
async function buildAndServe() {
  let handle = (_request, response) => response.writeHead(503, { refresh: '3' }).end('The manual is being built.\n')
  // VitePress's own preview server would listen on every interface.
  const server = createServer((request, response) => handle(request, response)).listen(Number(options.port), '127.0.0.1')
  await once(server, 'listening')
  handle = await build()
  return `http://127.0.0.1:${server.address().port}/`
}

try {
  if (options.build) {
    await build()
    process.stdout.write('The site is in site/.build/html. It needs a web server, and does not work from file:// addresses.\n')
  } else process.stdout.write(`The manual is at ${await buildAndServe()} (Ctrl+C stops the server)\n`)
} catch (error) {
  fail(error.code === 'EADDRINUSE' ? `Port ${options.port} is in use. To take a free one, run: npm run docs -- --port 0` : error.message, 1)
}
