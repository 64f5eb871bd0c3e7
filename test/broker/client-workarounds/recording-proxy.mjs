// Keeps the Produce requests that pass through it, so that a test can deliver one again, as a stalled connection does after the client's retry.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection, createServer } from 'node:net'
import { readResponse } from '../../rig/build.mjs'
import { apis, connect } from '../../rig/wire.mjs'

const sizeBytes = 4

export class RecordingProxy {
  /** @type {{ port: number, frame: Buffer }[]} */
  requests = []
  /** @type {import('node:net').Server[]} */
  servers = []

  /** Forwards a new port to a broker's port, and returns the new one. @param {number} port */
  async listen(port) {
    const server = createServer({ noDelay: true }, (client) => this.forward(client, port)).listen(0, '127.0.0.1')
    this.servers.push(server)
    await once(server, 'listening')
    return server.address().port
  }

  /** @param {import('node:net').Socket} client @param {number} port */
  forward(client, port) {
    const broker = createConnection({ host: '127.0.0.1', port, noDelay: true })
    client.on('error', () => broker.destroy()).pipe(broker)
    broker.on('error', () => client.destroy()).pipe(client)
    let received = Buffer.alloc(0)
    client.on('data', (chunk) => {
      received = Buffer.concat([received, chunk])
      while (received.length >= sizeBytes && received.length >= sizeBytes + received.readInt32BE(0)) {
        const frame = received.subarray(0, sizeBytes + received.readInt32BE(0))
        received = received.subarray(frame.length)
        if (frame.readInt16BE(sizeBytes) === apis.produce.key) this.requests.push({ port, frame })
      }
    })
  }

  /** Sends the last request with this record value again, on a connection that carries nothing else. Returns its error code. */
  async repeat(value) {
    const { port, frame } = this.requests.findLast((it) => it.frame.includes(value)) ?? assert.fail(`no request contains "${value}"`)
    const wire = await connect(port, 10_000)
    try {
      wire.raw(frame)
      const { body } = readResponse(apis.produce, frame.readInt16BE(sizeBytes + 2), await wire.nextFrame())
      return body.responses[0].partitionResponses[0].errorCode
    } finally {
      wire.close()
    }
  }

  close() {
    for (const server of this.servers) server.close()
  }
}
