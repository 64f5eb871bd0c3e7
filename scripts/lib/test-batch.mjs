// Runs the unit test files named by its arguments in this process, so that they share loaded modules and optimized code.
import asyncHooks from 'node:async_hooks'
import { pathToFileURL } from 'node:url'

// node:test tracks every promise with an async hook, which slows simulations down severalfold, and has no option to turn the hook off.
// Once all tests are declared, the hook serves only to attribute an uncaught error to a test.
const hooks = []
const { createHook } = asyncHooks
asyncHooks.createHook = (callbacks) => {
  hooks.push(createHook(callbacks))
  return hooks.at(-1)
}
await import('node:test')
asyncHooks.createHook = createHook

for (const event of ['uncaughtException', 'unhandledRejection']) {
  process.on(event, (error) => {
    console.error(error, `\nAn ${event} ended this batch. To find the test, run its files with node --test.`)
    process.exit(1)
  })
}

// Static imports declare all tests, in order, before the first one starts.
const imports = process.argv.slice(2).map((file) => `import ${JSON.stringify(pathToFileURL(file))}\n`)
await import(`data:text/javascript,${encodeURIComponent(imports.join(''))}`)
for (const hook of hooks) hook.disable()
