import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { poolSizeOf, withServerPool } from './thread-pool.ts'

test('the variable is parsed as libuv parses it', () => {
  const sizes = [undefined, '16', '8 threads', '0', '', 'many', '5000', '-1'].map((it) => poolSizeOf(it, Infinity))
  assert.deepEqual(sizes, [4, 16, 8, 1, 1, 1, 1024, 1024])
})

test("a child process gets the large pool, unless the user has set the pool's size", () => {
  assert.equal(withServerPool({})['UV_THREADPOOL_SIZE'], '64')
  assert.equal(withServerPool({ UV_THREADPOOL_SIZE: '6' })['UV_THREADPOOL_SIZE'], '6')
})

const skip = process.platform !== 'linux' && 'needs /proc'

function poolSizeOfCommand(command: string, preload = ''): string {
  const script = `${preload}
    const pool = require(${JSON.stringify(fileURLToPath(new URL('./thread-pool.js', import.meta.url)))})
    pool.maybeRequestServerPool()
    process.stdout.write(String(pool.threadPoolSize()))`
  const env = { UV_THREADPOOL_SIZE: undefined }
  return execFileSync(process.execPath, ['--no-warnings', '-e', script, 'odradek', ...command.split(' ')], { env, encoding: 'utf8' })
}

test('only the commands that run a node get the large pool', { skip }, () => {
  assert.equal(poolSizeOfCommand('server'), '64')
  assert.equal(poolSizeOfCommand('node install h1 --foreground'), '64')
  assert.equal(poolSizeOfCommand('node install h1'), '4')
})

test('a size that is requested after the pool has started does not count', { skip }, () => {
  assert.equal(poolSizeOfCommand('server', "require('node:fs').access('.', () => {})"), '4')
})
