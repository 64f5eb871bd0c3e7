// Preloaded into each process of a count. The process starts in real time. Once its pipes exist, it runs only during the turns that
// ./lockstep.mjs gives it, and its monotonic time advances by a fixed step with each turn. So every run batches its work alike, however slow
// valgrind or the machine is.
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const os = require('node:os')
const timers = require('node:timers')
const v8 = require('node:v8')
const { isMainThread } = require('node:worker_threads')

const { setImmediate, setInterval, clearInterval, clearTimeout: clearRealTimeout } = timers
const readRealClock = performance.now.bind(performance)
const pipePrefix = `${process.env.ODRADEK_TURNS}/${process.pid}`

/** Short enough that heartbeats and other periodic work hardly show in a count. */
const turnMs = 0.1
const commands = { turn: 0, report: 1, emptyTurn: 2 }

/** The response to a turn: the operations that the process has completed, and in a report the bytes that it has allocated. */
const progress = new Float64Array(2)
/** Null in real time. */
let steppedNow = null
/** @type {Set<SteppedTimeout>} */
const pending = new Set()
let firstDue = Infinity

/** Reads the real clock in any case, so that the count includes its cost. */
function now() {
  const real = readRealClock()
  return steppedNow ?? real
}

class SteppedTimeout {
  constructor(run, delay) {
    this.run = run
    this.delay = Math.max(1, delay || 0)
    this.refresh()
  }

  refresh() {
    this.due = now() + this.delay
    firstDue = Math.min(firstDue, this.due)
    pending.add(this)
    return this
  }

  ref() {
    return this
  }

  unref() {
    return this
  }
}

function fireTimeouts(time) {
  if (time < firstDue) return
  const due = [...pending].filter((it) => it.due <= time).sort((a, b) => a.due - b.due)
  for (const timeout of due) if (pending.delete(timeout)) timeout.run()
  firstDue = Math.min(...[...pending].map((it) => it.due))
}

function replaceTime() {
  const replacements = {
    setTimeout: (run, delay, ...args) => new SteppedTimeout(args.length === 0 ? run : () => run(...args), delay),
    clearTimeout: (timeout) => {
      if (!pending.delete(timeout)) clearRealTimeout(timeout)
    },
  }
  Object.assign(timers, replacements)
  Object.assign(globalThis, replacements)
  performance.now = now
}

/** The thread pool would complete its calls in any turn. Here they complete in the turn that starts them. */
function replaceThreadPool() {
  for (const name of ['fdatasync', 'fsync', 'read', 'writev']) {
    const inPool = fs[name]
    const blocking = fs[`${name}Sync`]
    fs[name] = (...args) => {
      if (steppedNow === null) return inPool(...args)
      const done = args.pop()
      setImmediate(done, null, blocking(...args))
    }
  }
}

function takeTurns() {
  const input = fs.openSync(`${pipePrefix}.commands`, 'r')
  const responses = fs.openSync(`${pipePrefix}.responses`, 'w')
  const command = Buffer.alloc(1)
  const awaitTurn = () => {
    fs.writeSync(responses, progress)
    if (fs.readSync(input, command, 0, 1, null) === 0) process.exit(0)
    if (command[0] === commands.report) {
      // Callgrind writes its counts before this call.
      os.loadavg()
      progress[1] = v8.getHeapStatistics().total_allocated_bytes
      return awaitTurn()
    }
    // A turn is two iterations. The first reads the input, and the second does the work that the first has deferred.
    setImmediate(endIteration)
    if (command[0] === commands.turn) fireTimeouts((steppedNow += turnMs))
  }
  const endIteration = () => setImmediate(awaitTurn)
  steppedNow = readRealClock()
  awaitTurn()
}

if (isMainThread) {
  replaceTime()
  replaceThreadPool()
  syncBuiltinESMExports()
  const realTime = setInterval(() => {
    if (!fs.existsSync(`${pipePrefix}.responses`)) return fireTimeouts(readRealClock())
    clearInterval(realTime)
    takeTurns()
  }, 5)
}

/** For a program that creates its own load. */
exports.countOperation = () => void (progress[0] += 1)
