// Bundles test files with an instrumented source, in memory. The bundle is CommonJS, because a process can evaluate that repeatedly: each
// evaluation gives fresh modules within milliseconds.
import { realpathSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { esbuild } from '../compile.mjs'

/**
 * Paths are relative to the working directory.
 * @param {string[]} tests @param {string} path @param {string} instrumented @returns {Promise<{ code: string, url: string }>}
 */
export async function bundleTests(tests, path, instrumented) {
  const file = realpathSync(path)
  const url = pathToFileURL(file).href
  const substitute = (loaded) => (loaded.path === file ? { contents: instrumented, loader: 'ts' } : undefined)
  const { outputFiles } = await esbuild().build({
    stdin: { contents: tests.map((test) => `import ${JSON.stringify(`./${test}`)}`).join('\n'), resolveDir: process.cwd() },
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    packages: 'external',
    banner: { js: "'use strict'" },
    define: { 'import.meta.url': JSON.stringify(url) },
    // package.json declares that modules have no side effects, which would drop the test files.
    ignoreAnnotations: true,
    logLevel: 'silent',
    write: false,
    plugins: [{ name: 'instrumented', setup: (build) => build.onLoad({ filter: /\.ts$/ }, substitute) }],
  })
  return { code: outputFiles[0].text, url }
}
