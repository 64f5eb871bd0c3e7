// npm start: prepares the checkout, then runs `odradek dev` with the arguments that follow `npm start --`.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './lib/paths.mjs'
import { prepare } from './prepare.mjs'

const parent = process.ppid
if (process.env.ODRADEK_DIST === undefined) prepare()
if (process.env.npm_lifecycle_event === 'start') {
  // npm forwards SIGTERM to its shell only. If that happened during the build, there is nothing to start.
  if (process.ppid !== parent) process.exit(1)
  // From here on this process is `odradek dev`, which stops when the npm that runs it is gone (src/node/launcher.ts).
  process.env.npm_lifecycle_script = 'odradek dev'
}
const built = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
const bundled = join(built, 'app', 'main.js')
const main = existsSync(bundled) ? bundled : join(built, 'cli', 'main.js')
process.argv = [process.argv[0] ?? process.execPath, main, 'dev', ...process.argv.slice(2)]
await import(pathToFileURL(main).href)
