// Preloaded by nodeClientProgram() in ../peers.mjs. Resolves the packages of ./package.json where scripts/peers.mjs installed them.
import { readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { nodeClientsDirectory } from '../peers.mjs'

const manifest = pathToFileURL(join(nodeClientsDirectory, 'package.json'))
const { dependencies } = JSON.parse(readFileSync(manifest, 'utf8'))

registerHooks({
  resolve: (specifier, context, next) => next(specifier, specifier in dependencies ? { ...context, parentURL: manifest.href } : context),
})
