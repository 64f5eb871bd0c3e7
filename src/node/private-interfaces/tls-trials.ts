import { once } from 'node:events'
import { connect, createSecureContext, createServer, type TLSSocket } from 'node:tls'
import { setServerContext, tcpSocketOf } from '../../base/tls-server-internals.ts'
import { SocketReader } from '../system/socket-reader.ts'
import { deliversToReader, type SocketPair, trialBufferBytes } from './loopback-trial.ts'

/** With a pre-shared key, a handshake needs no certificate. It protects only the trial's own message. */
const psk = Buffer.alloc(32, 1)
const ciphers = 'TLS_AES_128_GCM_SHA256:PSK-AES128-GCM-SHA256'

/** Null if OpenSSL's configuration forbids the handshake. */
async function handshake({
  client,
  accepted,
  own,
}: SocketPair): Promise<{ readonly client: TLSSocket; readonly served: TLSSocket } | null> {
  try {
    const server = createServer({ ciphers, pskCallback: () => psk })
    setServerContext(server, createSecureContext({ ciphers, maxVersion: 'TLSv1.2' }))
    const options = { ciphers, pskCallback: () => ({ psk, identity: 'trial' }), checkServerIdentity: () => undefined }
    const secureClient = own(connect({ ...options, socket: client }))
    const served = once(server, 'secureConnection') as Promise<[TLSSocket]>
    server.emit('connection', accepted)
    const [[socket]] = await Promise.all([served, once(secureClient, 'secureConnect')])
    return { client: secureClient, served: own(socket) }
  } catch {
    return null
  }
}

/** A server that ignores the given context negotiates TLS 1.3. */
export async function serverInternalsWork(pair: SocketPair): Promise<boolean | null> {
  const ends = await handshake(pair)
  return ends && tcpSocketOf(ends.served) === pair.accepted && ends.served.getProtocol() === 'TLSv1.2'
}

export async function attachedSocketWorks(pair: SocketPair): Promise<boolean | null> {
  const ends = await handshake(pair)
  if (ends === null) return null
  const reader = new SocketReader(trialBufferBytes)
  reader.attach(ends.served)
  return deliversToReader(ends.client, ends.served, reader)
}
