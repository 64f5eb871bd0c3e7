// Builds the release archive of the working tree: the package and its locked run-time dependencies, for Linux and macOS on x64 and arm64.
// Building it needs tar and the npm registry. Running it needs only Node.
//   npm run archive                 writes odradek-VERSION.tar.gz and its checksum to .build/release/
//   npm run archive -- --out DIR    writes them to DIR
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { optionsOf } from './lib/options.mjs'
import { root } from './lib/paths.mjs'
import { buildArchive } from './lib/release-archive.mjs'

const { out } = optionsOf({ out: { type: 'string', default: join(root, '.build', 'release') } })
try {
  const archive = buildArchive(root, out)
  console.log(`Built ${archive} (${(statSync(archive).size / 1e6).toFixed(1)} MB).`)
} catch (error) {
  console.error(`${error.stdout ?? ''}${error.message}\nNo archive was built.`)
  process.exit(1)
}
