// Follows the manual's pages on a set of machines, while an application writes and reads. It reaches the machines only through their
// shells, so they can be namespaces or virtual machines.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { buildArchive } from '../../../scripts/lib/release-archive.mjs'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { root } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

export const pages = {
  deploy: 'docs/operations/deploy.md',
  upgrade: 'docs/operations/upgrade.md',
  byHand: 'docs/operations/install-by-hand.md',
}
/** The second-level headings of deploy.md that git-page.test.mjs and recover-page.test.mjs follow. */
export const sections = { git: 'Deploy from git', expiredCa: 'Replace an expired CA' }
export const timeoutMs = 300_000
export const linesOf = (text) => text.split('\n').filter((it) => it !== '')

/** A page's blocks. `heading` is the nearest one of the second or third level, and `section` the nearest one of the second. */
export function stepsOf(page) {
  let heading = ''
  return blocksOf(page).map((block) => {
    heading = block.lead.match(/(?<=^###? ).*/gm)?.at(-1) ?? heading
    return { ...block, heading, section: block.heading }
  })
}

/** ODRADEK_ARCHIVE names an archive that is already built. */
export const currentArchive = () => process.env.ODRADEK_ARCHIVE ?? buildArchive(root, temporaryDirectory('archive'))

/** "deploy" gets a terminal, on which the reader types "y". Without one, "recover" stops until the clients are ready. */
const confirming = `odradek() {
  case "$1 \${2-}" in
    'deploy init' | 'init '*) command odradek "$@" $init_options ;;
    'deploy '* | 'apply '*) echo y | script --quiet --return --command "env odradek \${*@Q}" /dev/null ;;
    'recover directory') command odradek "$@" --yes ;;
    *) command odradek "$@" ;;
  esac
}`

/** Each line of `expected` must appear, with "…" for any text. */
function assertPrinted(output, expected) {
  for (const line of linesOf(expected))
    assert.match(output, new RegExp(`^${line.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('…', '.*')}$`, 'm'))
}

/** Runs in a machine's shell, with `billing.properties` and the client of the archive. */
class Application {
  runs = []
  running = null
  /** The client's options, and `pauseMs` between two rounds of sends. */
  options = { pauseMs: runsAllVariants ? 100 : 700 }
  /** The command that runs its Node. */
  prefix = []

  constructor(shell) {
    this.shell = shell
  }

  async start() {
    const link = 'mkdir -p node_modules; ln -sfn "$(dirname "$(type -P odradek)")/.." node_modules/odradek'
    await this.shell.run(`${link}; cat > load.mjs`, readFileSync(new URL('production-load.mjs', import.meta.url)))
    const words = [...this.prefix, 'node', 'load.mjs', this.runs.length, JSON.stringify(this.options)]
    const job = this.shell.start(`exec '${words.join("' '")}'`)
    const run = { job, acknowledged: '', errors: '' }
    job.child.stdout.on('data', (bytes) => (run.acknowledged += bytes))
    job.child.stderr.on('data', (bytes) => (run.errors += bytes))
    this.runs.push((this.running = run))
    await this.progress()
  }

  async progress() {
    const run = this.running
    if (run === null) return
    const { length } = run.acknowledged
    const status = () => run.job.child.exitCode ?? run.job.child.signalCode
    await until('a send is acknowledged', () => run.acknowledged.length > length || status() !== null, { timeoutMs })
    assert.equal(status(), null, run.errors)
  }

  async stop() {
    this.running.job.child.stdin.end()
    assert.equal(await this.running.job.status, 0, this.running.errors)
    this.running = null
  }
}

export class Site {
  followed = new Set()

  /**
   * @param {import('node:test').TestContext} t
   * @param {{ machines: Record<string, { shell: import('../../rig/shell.mjs').Shell, log(): string }>, destroy?(name: string): Promise<void>, stop(): void }} rig
   * has the machine `admin`, and root's shell on `h1`, `h2` and so on
   */
  constructor(t, rig, applicationHost = 'admin') {
    this.t = t
    this.rig = rig
    this.admin = this.on('admin')
    this.application = new Application(this.on(applicationHost))
    t.after(() => {
      this.application.running?.job.child.kill('SIGKILL')
      return rig.stop()
    })
  }

  on(name) {
    return this.rig.machines[name].shell
  }

  /** The output of a command on each of the first three hosts. */
  onEach(command) {
    return Promise.all(['h1', 'h2', 'h3'].map(async (it) => (await this.on(it).run(command)).trim()))
  }

  /** Each start, drain and rebalance would handle the 50 partitions of the default. Call it before the set-up. */
  async shrinkOffsetsTopic() {
    if (!runsAllVariants) await this.admin.run("init_options='--set offsets.topic.num.partitions=3'")
  }

  /** Copies an archive and its checksum to the administrator's machine. */
  async upload(archive, directory = '.') {
    for (const file of [archive, `${archive}.sha256`])
      await this.admin.run(`mkdir -p ${directory}; cat > ${directory}/${basename(file)}`, readFileSync(file))
    await this.admin.run(`(cd ${directory}; sha256sum --check *.sha256)`)
  }

  /** The application must still work after each step. */
  async step(name, work) {
    const started = performance.now()
    try {
      await work()
      await this.application.progress()
    } catch (error) {
      for (const [host, machine] of Object.entries(this.rig.machines))
        this.t.diagnostic(`${host}:\n${linesOf(machine.log()).slice(-15).join('\n')}`)
      throw error
    }
    console.log(`${name}: ${Math.round(performance.now() - started)} ms`)
  }

  /**
   * Runs the commands under a heading, compares their output, and returns that of the last block.
   * `afterBlock` is the work between two blocks, and may return further output. `isOldRelease` uses the names of releases up to 0.7.0.
   */
  async follow(page, heading, { on = 'admin', input = '', isOldRelease = false, afterBlock = async () => {} } = {}) {
    const blocks = stepsOf(page).filter((it) => it.heading === heading)
    assert.ok(blocks.length > 0, `${page} has no commands under "${heading}"`)
    this.followed.add(`${page}#${heading}`)
    let output = ''
    await this.step(heading, async () => {
      for (const { language, code } of blocks) {
        if (language === 'text') assertPrinted(stripVTControlCharacters(output), code)
        if (language !== 'sh') continue
        const script = isOldRelease
          ? code.replaceAll('odradek deploy init', 'odradek init').replaceAll('odradek deploy', 'odradek apply')
          : code
        output = await this.on(on).run(`${confirming}\n${script}\nunset -f odradek`, input)
        output += (await afterBlock()) ?? ''
      }
    })
    return output
  }

  /** `isExpected` selects among the second-level headings. */
  assertFollowed(page, isExpected = (_section) => true) {
    const expected = stepsOf(page).filter((it) => isExpected(it.section))
    const missed = expected.flatMap(({ heading }) => (this.followed.has(`${page}#${heading}`) ? [] : [heading]))
    assert.deepEqual(missed, [], `these sections of ${page} were not followed`)
  }

  async addApplication(password = 'first-password') {
    await this.follow(pages.deploy, 'Add an application', { input: `${password}\n` })
    await this.application.start()
  }

  /** Stops the application. No send may have failed. */
  async assertStoredOnce() {
    await this.application.stop()
    await this.admin.run('odradek consume orders --to-end > stored')
    const stored = linesOf(await this.admin.run('cat stored'))
    assert.deepEqual(stored.toSorted(), linesOf(this.application.runs.map((it) => it.acknowledged).join('')).toSorted())
    this.t.diagnostic(`${stored.length} records`)
  }
}
