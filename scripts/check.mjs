// npm run check: types (by compiling), type-aware lint, paths of functions, formatting, generated pages, the manual's size,
// and the project's own rules (tidy.mjs).
import { join } from 'node:path'
import { complexityStep, lintedDirectories, lintStep, runSteps, typeStep } from './lib/check-steps.mjs'
import { checkFormatting } from './lib/format-cache.mjs'
import { root } from './lib/paths.mjs'
import { prepare } from './prepare.mjs'

if (!process.argv.includes('--prepared')) prepare()

const others = [
  lintStep(...lintedDirectories),
  complexityStep(),
  typeStep('console types', 'console'),
  typeStep('example types', 'examples/typescript', '--noEmit'),
  ['reference pages', join(root, 'scripts', 'reference.mjs'), '--check'],
  ['size of the manual', join(root, 'scripts', 'manual-size.mjs')],
  ['project rules', join(root, 'scripts', 'tidy.mjs')],
]

// Without its cache, the formatter takes longer than all other steps together, on one core.
await Promise.all([checkFormatting(), runSteps(others)])
