// @tier integration
// @seconds 20
// Runs the first commands of the README, and those that `odradek dev` prints.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { DevProcess, freeDevPort } from '../../cli/dev-process.mjs'
import { commandsOf } from '../../rig/doc-samples.mjs'
import { root } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'

test('the first minutes need only Node', async () => {
  const port = await freeDevPort()
  const project = temporaryDirectory('first-minutes')
  mkdirSync(join(project, 'node_modules', '.bin'), { recursive: true })
  symlinkSync(join(root, 'dist', 'app', 'odradek.cjs'), join(project, 'node_modules', '.bin', 'odradek'))
  const ports = ['--port', String(port), '--http-port', '0', '--schema-registry-port', '0']
  const dev = DevProcess.odradek(['dev', '--memory', ...ports], { env: { npm_lifecycle_script: 'odradek dev' } })
  const env = { ...process.env, ODRADEK_BOOTSTRAP_SERVER: `127.0.0.1:${port}`, npm_config_offline: 'true' }
  const run = async (commands) => {
    assert.doesNotMatch(commands.join('\n'), /kcat|kafka-|java/)
    return (await promisify(execFile)('sh', ['-ec', commands.join('\n')], { cwd: project, env, timeout: 120_000 })).stdout
  }
  try {
    const output = await dev.waitForOutput(/^[^]*Send SIGINT/)
    assert.match(await run(commandsOf('README.md', 'Produce and consume')), /^hello\n[^]*greetings/)

    const [produce, consume] = output.match(/(?<=^ {2}(?:produce|consume) +)\S.*/gm)
    assert.equal(await run([produce, `${consume} --to-end`]), 'hello\nhello\n')
  } finally {
    dev.child.kill('SIGINT')
    await dev.ended
  }
})
