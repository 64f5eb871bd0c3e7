// Builds and serves the site. Call `installSiteTools` before importing this file.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import sirv from 'sirv'
import { build } from 'vitepress'
import { root } from '../scripts/lib/paths.mjs'
import { writeSiteFiles } from '../scripts/lib/site-pages.mjs'
import { writeRedirects } from '../scripts/lib/site-redirects.mjs'
import { siteDirectory } from '../scripts/lib/site-tools.mjs'

const outDir = join(siteDirectory, '.build', 'html')

export async function buildSite(base = '/') {
  writeSiteFiles(root, join(siteDirectory, '.build', 'pages'))
  await build(siteDirectory, { base, outDir })
  writeRedirects(root, outDir)
}

/** Returns the HTTP request handler for the built site. */
export function siteHandler() {
  const notFound = readFileSync(join(outDir, '404.html'))
  const onNoMatch = (_request, response) => response.writeHead(404, { 'content-type': 'text/html' }).end(notFound)
  return sirv(outDir, { dev: true, onNoMatch })
}
