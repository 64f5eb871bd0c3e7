import { test } from 'node:test'
import { fastFencesMax } from '../settings.ts'
import { ControllerTrace, kafkaFeatures } from '../trace-fixture.test.ts'

// One trace for each rule of `fencingDeadline`. The session timeout is 1,300 ms, and the heartbeat interval 200 ms.

test('Golden trace of fencing: a silent broker is fenced one session timeout after its last heartbeat', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.pass('all brokers send heartbeats', 1_000, { 1: 200, 2: 200, 3: 200 })
  trace.pass('3 is silent', 2_000, { 1: 200, 2: 200 })
  trace.heartbeat('3 returns, but has not replayed its fencing', 3, { offset: trace.controller.log.length - 2 })
  trace.heartbeat('3 has replayed it', 3)
  trace.assertText(`
> 0 ms: all brokers send heartbeats
> 1000 ms: 3 is silent
  log at 2300 ms: fence broker 3
> 3000 ms: 3 returns, but has not replayed its fencing
  < fenced
> 3000 ms: 3 has replayed it
  log: unfence broker 3
  < unfenced
`)
})

test("Golden trace of fencing: a Kafka broker has Kafka's timeout of 9 s", () => {
  const trace = ControllerTrace.of([1, 2])
  trace.register('Kafka broker 3 registers', 3, { features: kafkaFeatures })
  trace.heartbeat('3 sends its only heartbeat', 3)
  trace.pass('3 is silent', 10_000, { 1: 200, 2: 200 })
  trace.assertText(`
> 0 ms: Kafka broker 3 registers
  log: register broker 3
  < broker epoch 8
> 0 ms: 3 sends its only heartbeat
  log: unfence broker 3
  < unfenced
> 0 ms: 3 is silent
  log at 9000 ms: fence broker 3
`)
})

test('Golden trace of fencing: a refused connection fences at once, up to 20 times a minute', () => {
  const trace = ControllerTrace.of([1, 2, 3], (controller) => {
    for (let fences = 1; fences < fastFencesMax; fences++) {
      controller.internal({ api: 'fence', brokerId: 3, brokerEpoch: controller.epochs.get(3) ?? -1, why: 'connection refused' })
      controller.heartbeat(3)
    }
  })
  trace.refuseConnection('3 refuses a connection for the 20th time', 3)
  trace.heartbeat('3 returns', 3)
  trace.refuseConnection('3 refuses a connection for the 21st time, so only its timeout applies', 3)
  trace.pass('3 is silent for a minute', 60_000, { 1: 200, 2: 200 })
  trace.heartbeat('3 returns', 3)
  trace.refuseConnection('3 refuses a connection', 3)
  trace.assertText(`
> 0 ms: 3 refuses a connection for the 20th time
  log: fence broker 3
> 0 ms: 3 returns
  log: unfence broker 3
  < unfenced
> 0 ms: 3 refuses a connection for the 21st time, so only its timeout applies
> 0 ms: 3 is silent for a minute
  log at 1300 ms: fence broker 3
> 60000 ms: 3 returns
  log: unfence broker 3
  < unfenced
> 60000 ms: 3 refuses a connection
  log: fence broker 3
`)
})

test("Golden trace of fencing: the controller's own stall is not a broker's silence", () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.pass('3 is silent', 1_200, { 1: 200, 2: 200 })
  trace.step('the controller stalls, and wakes 300 ms after the deadline of 3', () => {
    trace.controller.now += 400
    trace.controller.pass(0)
  })
  trace.heartbeat('a heartbeat of 1 has waited unread', 1)
  trace.pass('3 gets those 300 ms and two heartbeat intervals', 2_000, { 1: 200, 2: 200 })
  trace.assertText(`
> 0 ms: 3 is silent
> 1200 ms: the controller stalls, and wakes 300 ms after the deadline of 3
> 1600 ms: a heartbeat of 1 has waited unread
  < unfenced
> 1600 ms: 3 gets those 300 ms and two heartbeat intervals
  log at 2000 ms: fence broker 3
`)
})

test('Golden trace of fencing: a broker is not silent while its heartbeat waits for the response', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  const onResponse = trace.sessions.awaitResponse(3, trace.controller.epochs.get(3) ?? -1)
  trace.pass('the response to 3 waits for a slow commit', 4_000, { 1: 200, 2: 200 })
  trace.step('the response is sent', () => onResponse(trace.controller.now))
  trace.pass('3 is silent', 2_000, { 1: 200, 2: 200 })
  trace.assertText(`
> 0 ms: the response to 3 waits for a slow commit
> 4000 ms: the response is sent
> 4000 ms: 3 is silent
  log at 5300 ms: fence broker 3
`)
})

test('Golden trace of fencing: when all brokers are silent, none is fenced until one returns or 9 s have passed', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.pass('all brokers are silent', 5_000)
  trace.heartbeat('1 returns, which leaves the others three heartbeat intervals', 1)
  trace.pass('2 returns too', 1_000, { 1: 200, 2: 200 })
  trace.pass('all brokers are silent', 10_000)
  trace.assertText(`
> 0 ms: all brokers are silent
> 5000 ms: 1 returns, which leaves the others three heartbeat intervals
  < unfenced
> 5000 ms: 2 returns too
  log at 5600 ms: fence broker 3
> 6000 ms: all brokers are silent
  log at 15000 ms: fence broker 1
  log at 15000 ms: fence broker 2
`)
})

test('Golden trace of fencing: slow heartbeats extend a session, unless the broker is the only slow one', () => {
  const trace = ControllerTrace.of([1, 2, 3, 4, 5])
  trace.pass('only 5 is slow, with gaps of 1 s', 3_000, { 1: 200, 2: 200, 3: 200, 4: 200, 5: 1_000 })
  trace.pass('5 is silent, and has the usual timeout', 2_000, { 1: 200, 2: 200, 3: 200, 4: 200 })
  trace.pass('4 and 5 are slow, with gaps of 1 s', 3_000, { 1: 200, 2: 200, 3: 200, 4: 1_000, 5: 1_000 })
  trace.pass('4 is silent, and has three such gaps', 4_000, { 1: 200, 2: 200, 3: 200, 5: 1_000 })
  trace.assertText(`
> 0 ms: only 5 is slow, with gaps of 1 s
> 3000 ms: 5 is silent, and has the usual timeout
  log at 4300 ms: fence broker 5
> 5000 ms: 4 and 5 are slow, with gaps of 1 s
  log at 6000 ms: unfence broker 5
> 8000 ms: 4 is silent, and has three such gaps
  log at 11000 ms: fence broker 4
`)
})

test('Golden trace of fencing: overload extends the sessions of all brokers', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  const regular = { 1: 200, 2: 200, 3: 200 }
  for (const ordinal of ['first', 'second']) {
    trace.pass('all brokers send heartbeats', 1_000, regular)
    trace.pass(`all heartbeats are 300 ms late for the ${ordinal} time`, 500, { 1: 500, 2: 500, 3: 500 })
  }
  trace.pass('all brokers send heartbeats', 1_000, regular)
  trace.pass('3 is silent, and gets four times that delay in addition', 4_000, { 1: 200, 2: 200 })
  trace.assertText(`
> 0 ms: all brokers send heartbeats
> 1000 ms: all heartbeats are 300 ms late for the first time
> 1500 ms: all brokers send heartbeats
> 2500 ms: all heartbeats are 300 ms late for the second time
> 3000 ms: all brokers send heartbeats
> 4000 ms: 3 is silent, and gets four times that delay in addition
  log at 6500 ms: fence broker 3
`)
})

test("Golden trace of fencing: a new controller counts its predecessor's silence against the broker on that node", () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.step('a controller takes over from node 3, which has been silent for 500 ms', () => {
    trace.controller.internal({ api: 'activate', bootstrap: null, silent: { id: 3, forMs: 500 } })
  })
  trace.pass('only 1 sends heartbeats', 2_000, { 1: 200 })
  trace.assertText(`
> 0 ms: a controller takes over from node 3, which has been silent for 500 ms
> 0 ms: only 1 sends heartbeats
  log at 800 ms: fence broker 3
  log at 1300 ms: fence broker 2
`)
})

test('Golden trace of fencing: sessions start when the previous controller can no longer be active', () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.step('a controller takes over from one that may be active for another 2 s', () => {
    trace.controller.internal({ api: 'activate', bootstrap: null, replacedLeadsUntil: trace.controller.now + 2_000 })
  })
  trace.pass('3 is silent', 4_000, { 1: 200, 2: 200 })
  trace.assertText(`
> 0 ms: a controller takes over from one that may be active for another 2 s
> 0 ms: 3 is silent
  log at 3300 ms: fence broker 3
`)
})

test("Golden trace of fencing: a slow election gives the brokers more time, except on the silent predecessor's node", () => {
  const trace = ControllerTrace.of([1, 2, 3])
  trace.step('a controller takes over from node 3, with a quorum timeout that has grown to 3 s', () => {
    trace.controller.internal({ api: 'activate', bootstrap: null, silent: { id: 3, forMs: 3_000 } })
    trace.sessions.allowForSlowElection(trace.controller.now, 3_000)
  })
  trace.pass('only 1 sends heartbeats', 5_000, { 1: 200 })
  trace.assertText(`
> 0 ms: a controller takes over from node 3, with a quorum timeout that has grown to 3 s
> 0 ms: only 1 sends heartbeats
  log at 600 ms: fence broker 3
  log at 4300 ms: fence broker 2
`)
})
