// An entry point of the bundler: the server is bundled apart from the other commands (scripts/lib/bundle.mjs).
export { runServer } from '../node/server-main.ts'
export { runEmbedded } from '../node/embedded/run-embedded.ts'
