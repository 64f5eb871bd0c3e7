// Loads src/sim/mutation/ without a build, so that mutation testing never writes to dist/, which other tests may be reading.
import { join } from 'node:path'
import { esbuild, maybeInstall } from '../compile.mjs'
import { root } from '../paths.mjs'

maybeInstall()
const entryPoints = [join(root, 'src/sim/mutation/index.ts')]
const [program] = esbuild().buildSync({ entryPoints, bundle: true, format: 'esm', target: 'node26', write: false }).outputFiles

export const { changedLines, describeSurvivor, describeTotals, invalidDisableComments, MutantChecker, touchesLines } = await import(
  `data:text/javascript,${encodeURIComponent(program.text)}`
)
