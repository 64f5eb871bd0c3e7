// @tier integration
// @alone limits an outage
// @seconds 10
// Real nodes whose main thread hangs while the process lives (decision 0073).
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster, temporaryDirectory, underTest, until } from '../../rig/cluster.mjs'

/** After SIGUSR2, the node spins while the file exists. If the file is a FIFO, the node blocks in open(2) instead. */
const injectedHang = `
  import { readFileSync } from 'node:fs'
  process.on('SIGUSR2', () => { try { while (readFileSync(process.env.HANG_FILE).length > 0); } catch {} })`

/** @typedef {import('../../rig/node.mjs').Node} Node */

/** @param {Node} node */
const open = (node) =>
  connect(node.port, '127.0.0.1')
    .on('error', () => {})
    .resume()
    .unref()

/** @param {Node} node */
const hasHelper = (node) => execFileSync('sh', ['-c', `cat /proc/${node.pid}/task/*/children`]).length > 0

describe('a broker whose event loop hangs', { skip: underTest === 'kafka' || process.platform !== 'linux' }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  let directory = ''
  /** @param {Node} node */
  const hangFile = (node) => join(directory, String(node.id))
  /** @param {Node} node */
  const block = (node) => {
    execFileSync('mkfifo', [hangFile(node)])
    node.kill('SIGUSR2')
  }
  /** @param {Node} node */
  const spin = (node) => {
    writeFileSync(hangFile(node), 'spin')
    node.kill('SIGUSR2')
  }
  /** @param {Node} node */
  const resume = (node) => {
    writeFileSync(hangFile(node), '')
    rmSync(hangFile(node))
  }
  /** Resolves with a connection that the broker has accepted. @param {Node} node */
  const accepted = async (node) => {
    const socket = open(node)
    await cluster.partitions('t', node)
    return socket
  }

  before(async () => {
    directory = temporaryDirectory('hang')
    cluster = await startCluster({
      http: true,
      properties: { 'odradek.broker.hang.timeout.ms': 1000, 'odradek.broker.stall.exclusion.max.ms': 0 },
      prepare: (node) => {
        node.flags = ['--import', `data:text/javascript,${encodeURIComponent(injectedHang)}`]
        node.environment = { HANG_FILE: hangFile(node), ODRADEK_LOG_LEVEL: 'debug' }
      },
    })
    const topics = [{ name: 't', numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }]
    await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })
    const clients = cluster.nodes.map(open)
    await until('the watchdogs run', () => cluster.nodes.every((node) => node.logTail(1e6).includes('watchdog-started')))
    for (const client of clients) client.destroy()
    await cluster.waitInSync('t')
  })
  after(async () => {
    await cluster?.stop()
    rmSync(directory, { recursive: true })
  })

  test('in a busy loop loses old and new connections, and serves again when it resumes', async () => {
    const node = cluster.node(1)
    const old = await accepted(node)
    spin(node)
    await until('the old connection has ended', () => old.destroyed)
    const fresh = open(node)
    await until('the new connection has ended', () => fresh.destroyed)
    await until('the hang is logged', () => node.logTail().includes('broker-hung'))
    resume(node)
    await until('the helper has exited', () => !hasHelper(node))
    await cluster.waitInSync('t')
    assert.match(await (await fetch(`${node.httpUrl}/metrics`)).text(), /^odradek_broker_hangs_total [1-9]/m)
  })

  test('keeps its connections while all brokers hang', async () => {
    const sockets = await Promise.all(cluster.nodes.map(accepted))
    cluster.nodes.forEach(block)
    await until('the helpers run', () => cluster.nodes.every(hasHelper))
    // No event shows that a helper has decided to do nothing.
    await sleep(1000)
    const ended = sockets.filter((socket) => socket.destroyed).length
    cluster.nodes.forEach(resume)
    assert.equal(ended, 0)
    await until('the helpers have exited', () => !cluster.nodes.some(hasHelper))
    await cluster.waitInSync('t')
  })

  test('in a system call loses its connections, and frees its port when it is killed', async () => {
    const node = cluster.node(2)
    const old = await accepted(node)
    block(node)
    await until('the connection has ended', () => old.destroyed)
    process.kill(node.pid, 'SIGKILL')
    await node.waitDown()
    await node.restart()
    await cluster.waitInSync('t')
  })
})
