// Starts the child process that runs the tests, and starts another after it has ended. Implements src/sim/mutation/test-process.ts.
import { fork } from 'node:child_process'

const baselineCpuMsMax = 120_000
/** A run that waits this long without reaching its CPU limit gives no verdict, and ends the command. */
const responseMinutesMax = 10
const stderrLengthMax = 2000
/** The heap limit ends a mutant that allocates endlessly before it exhausts the machine. */
const execArgv = ['--max-old-space-size=1024']

export class TestProcess {
  /** @param {{ code: string, url: string }} bundle */
  constructor(bundle) {
    this.bundle = bundle
    this.child = null
  }

  /** Runs all tests without a mutant. Throws if one fails. */
  async measureBaseline() {
    const result = await this.request({ type: 'baseline', tests: [], cpuMsMax: baselineCpuMsMax })
    if (result.outcome === 'failed') throw new Error(`The tests must pass without a mutant. ${result.reason}`)
    return result.baseline
  }

  run(run) {
    return this.request({ type: 'run', ...run })
  }

  stop() {
    this.child?.kill('SIGKILL')
    this.child = null
  }

  start() {
    this.child = fork(new URL('./test-child.mjs', import.meta.url), { execArgv, stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
    this.send({ type: 'bundle', ...this.bundle })
  }

  send(message) {
    // Sending fails only if the child has ended, which its `close` event reports.
    this.child.send(message, () => {})
  }

  async request(request) {
    if (!this.child?.connected) this.start()
    const { child } = this
    let stderr = ''
    let timer
    try {
      return await new Promise((resolve, reject) => {
        child.stderr.on('data', (chunk) => (stderr = `${stderr}${chunk}`.slice(-stderrLengthMax)))
        child.on('message', resolve)
        child.on('error', reject)
        child.on('close', (code, signal) => {
          const reason = `The test process ended (${signal ?? `exit code ${code}`}) before the tests finished.\n${stderr}`
          resolve({ outcome: 'failed', tests: request.tests, reason: reason.trimEnd() })
        })
        const stalled = () => reject(new Error(`The tests did not finish in ${responseMinutesMax} minutes. Check them for real timers.`))
        timer = setTimeout(stalled, responseMinutesMax * 60_000)
        this.send(request)
      })
    } finally {
      clearTimeout(timer)
      child.stderr.removeAllListeners('data')
      for (const event of ['message', 'error', 'close']) child.removeAllListeners(event)
    }
  }
}
