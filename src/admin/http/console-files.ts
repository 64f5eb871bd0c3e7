import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { extname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { Context } from 'hono'
import { prefixHeader } from './path-prefix.ts'

/** This code runs from dist/admin/http, or from dist/app when it is bundled. */
const isBundled = new URL('.', import.meta.url).pathname.endsWith('/app/')
const builtDirectory = fileURLToPath(new URL(isBundled ? '../console/' : '../../console/', import.meta.url))

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
  '.svg': 'image/svg+xml',
}

export interface ConsoleFile {
  readonly contentType: string
  readonly etag: string
  /** Its name contains a hash of its content. */
  readonly isImmutable: boolean
  readonly plain: Uint8Array<ArrayBuffer>
  readonly gzipped: Uint8Array<ArrayBuffer>
}

/** The built files by URL path; empty if the console is not built. Requests select from this map, and so never name a path on disk. */
export async function loadConsoleFiles(directory = builtDirectory): Promise<ReadonlyMap<string, ConsoleFile>> {
  const names = await readdir(directory, { recursive: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error
    return []
  })
  const files = new Map<string, ConsoleFile>()
  for (const name of names) {
    const contentType = contentTypes[extname(name)]
    if (contentType === undefined) continue
    const content = await readFile(join(directory, name))
    const path = `/${name.replaceAll(sep, '/')}`
    files.set(path, {
      contentType,
      etag: `W/"${createHash('sha256').update(content).digest('base64url').slice(0, 22)}"`,
      isImmutable: path.startsWith('/assets/'),
      plain: new Uint8Array(content),
      gzipped: new Uint8Array(await promisify(gzip)(content, { level: 9 })),
    })
  }
  return files
}

/** The built page refers to its files as `./NAME`, which is right only for the root path. */
export function pageResponse(http: Context, page: ConsoleFile, rootUrl: string, status: 200 | 404): Response {
  const headers = { 'Cache-Control': 'no-cache', ETag: page.etag, Vary: prefixHeader }
  if (status === 200 && isCached(http, page)) return http.body(null, 304, headers)
  const html = Buffer.from(page.plain).toString().replaceAll('="./', `="${rootUrl}`)
  return http.body(html, status, { ...headers, 'Content-Type': page.contentType })
}

export function fileResponse(http: Context, file: ConsoleFile): Response {
  const headers = {
    'Cache-Control': file.isImmutable ? 'max-age=31536000, immutable' : 'no-cache',
    ETag: file.etag,
    Vary: 'Accept-Encoding',
  }
  if (isCached(http, file)) return http.body(null, 304, headers)
  const acceptsGzip = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/.test(http.req.header('Accept-Encoding') ?? '')
  const content = acceptsGzip ? file.gzipped : file.plain
  return http.body(content, 200, {
    ...headers,
    'Content-Type': file.contentType,
    'Content-Length': String(content.length),
    ...(acceptsGzip ? { 'Content-Encoding': 'gzip' } : {}),
  })
}

function isCached(http: Context, { etag }: ConsoleFile): boolean {
  return http.req.header('If-None-Match')?.includes(etag) === true
}
