// Follows a guide as its reader does. The language of a block and the text before it decide what happens:
//
//   code after "as `FILE`:" or "to `FILE`:"   is saved as the file, or appended to it
//   sh                                        must succeed
//   sh after "leave it running"               runs until the guide ends
//   text directly after sh                    is the output of those commands; "…" stands for omitted text
//   text after "type `KEYS`"                  is the response of `odradek dev` to the keys
//   other text                                is further output of the latest program that was left running
//
// Any other block fails the test. `npm install` downloads nothing: it must name packages that the tests have pinned.
// A guide that imports pg or BullMQ gets its own PostgreSQL or Redis server, through the environment.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { startCluster } from 'odradek/testing'
import { DevProcess, freeDevPort, main } from '../../cli/dev-process.mjs'
import { startPostgres, startRedis } from '../../rig/databases.mjs'
import { guidePackagesDirectory, nodeClientsDirectory, root } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { createProject, withBrokers } from './sample-project.mjs'

const timeoutMs = 180_000
const devCommand = 'npx odradek dev\n'
const databases = {
  postgres: { packages: ['pg'], start: startPostgres },
  redis: { packages: ['bullmq', 'ioredis'], start: startRedis },
}

/** The servers that a guide needs, by their names in `without`. */
export const databasesOf = (blocks) =>
  Object.keys(databases).filter((name) => databases[name].packages.some((it) => blocks.some(({ code }) => code.includes(` from '${it}'`))))

function projectFor(blocks) {
  const packages = [
    ['kafkajs', root],
    ['@confluentinc/kafka-javascript', nodeClientsDirectory],
    ['@platformatic/kafka', root],
    ...databasesOf(blocks).flatMap((name) => databases[name].packages.map((it) => [it, guidePackagesDirectory()])),
  ]
  return createProject(Object.fromEntries(packages.map(([name, directory]) => [name, join(directory, 'node_modules', name)])))
}

/** Writes a sample to the file that its lead names, and returns that name. */
function save(project, { lead, code }) {
  const [, verb, file] = /\b(as|to) `([\w.-]+)`:\s*$/.exec(lead) ?? assert.fail('the sample has no file name')
  writeFileSync(join(project, file), code, { flag: verb === 'as' ? 'w' : 'a' })
  return file
}

/** Creates a project with the files of a guide, and runs none of its commands. @param {readonly string[]} brokers */
export function saveSamples(blocks, brokers) {
  const project = projectFor(blocks)
  for (const { lead, language, code } of blocks)
    if (language !== 'sh' && language !== 'text') save(project, { lead, code: withBrokers(code, brokers) })
  return project
}

/** @param {string} code */
function scriptOf(code) {
  return code
    .replaceAll(/^npm install (.*)/gm, 'for name in $1; do test -f "node_modules/$$name/package.json"; done')
    .replaceAll(/\bnode (?=.*\.mjs)/g, `"${process.execPath}" `)
    .replaceAll('npx odradek', `"${process.execPath}" "${main}"`)
    .replace(/^(?="[^|\n]*\n(?![^]))/m, 'exec ') // signals must reach the last command
}

/** The complete output of a finished command must be equal. Otherwise each line must appear. @param {DevProcess} program */
async function expectOutput(program, expected) {
  if (program.hasEnded && !expected.includes('…')) return assert.equal(program.output, expected)
  for (const line of expected.trimEnd().split('\n')) {
    const pattern = new RegExp(`^${line.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('…', '.*')}$`, 'm')
    const isPrinted = () => pattern.test(stripVTControlCharacters(program.output))
    await until(`"${line}" is printed`, () => isPrinted() || program.hasEnded, { timeoutMs })
    assert.ok(isPrinted(), `"${line}" was not printed`)
  }
}

/**
 * A guide gets a test cluster, unless it starts its own.
 * @param {{ heading: string, lead: string, language: string, code: string }[]} blocks
 * @param {string} project the directory in which the guide runs
 */
export async function followGuide(blocks, project = projectFor(blocks)) {
  const port = await freeDevPort()
  const startsDev = blocks.some(({ code }) => code === devCommand)
  const connects = blocks.some(({ code }) => /npx odradek|:909\d|:8081/.test(code))
  const cluster = connects && !startsDev ? await startCluster({ brokers: 3, schemaRegistry: true }) : undefined
  const brokers = cluster?.bootstrapServers ?? [0, 1, 2].map((at) => `127.0.0.1:${port + at}`)
  const env = { ODRADEK_BOOTSTRAP_SERVER: brokers[0], NODE_TEST_CONTEXT: undefined, FORCE_COLOR: undefined }
  const [programs, servers] = [[], []]
  let dev, background, shown

  function start(code, terminal = false) {
    shown = new DevProcess(['sh', '-ec', `cd "${project}"\n${scriptOf(code)}`], { env, terminal })
    programs.push(shown)
    return shown
  }

  async function follow({ lead, language, code }) {
    if (code === devCommand) {
      dev = start(`${code.trim()} --port ${port} --http-port 0 --schema-registry-port 0\n`, true)
    } else if (language === 'sh' && /leave\sit\srunning/.test(lead)) {
      background = start(code)
    } else if (language === 'sh') {
      const program = start(code)
      await until('the commands have ended', () => program.hasEnded, { timeoutMs })
      assert.equal(program.child.exitCode, 0)
    } else if (language === 'text') {
      const keys = /type `(.+?)`/.exec(lead)?.[1]
      if (keys !== undefined) dev.press(keys)
      if (lead.trim() !== '') shown = keys === undefined ? background : dev
      await expectOutput(shown, code)
    } else {
      const file = save(project, { lead, code })
      assert.ok(
        blocks.some((it) => it.code.includes(it.language === 'sh' ? file : `'./${file}`)),
        `no command uses ${file}`,
      )
    }
  }

  try {
    for (const name of databasesOf(blocks)) servers.push(await databases[name].start())
    Object.assign(env, ...servers.map((it) => it.env))
    for (const block of blocks) {
      const code = withBrokers(block.code, brokers).replaceAll('http://127.0.0.1:8081', cluster?.schemaRegistryUrl)
      await follow({ ...block, code }).catch((cause) => {
        throw new Error(`${block.heading}: ${cause.message}\n${code}\nOutput:\n${shown?.output}${shown?.errors}`, { cause })
      })
    }
    assert.ok(!background?.hasEnded, `a program did not keep running: ${background?.errors}`)
  } finally {
    for (const program of programs) {
      if (program === dev) dev.press('q')
      else program.child.kill('SIGKILL')
    }
    await Promise.all([dev?.ended, cluster?.stop(), ...servers.map((it) => it.stop())])
  }
}
