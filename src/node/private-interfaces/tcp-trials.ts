import { fstatSync, writeSync } from 'node:fs'
import { descriptorOf } from '../system/sendfile/socket-descriptor.ts'
import { adoptSocket, SocketReader } from '../system/socket-reader.ts'
import { deliversToClient, deliversToReader, type SocketPair, trialBufferBytes } from './loopback-trial.ts'

export async function adoptedSocketWorks({ client, accepted, own }: SocketPair): Promise<boolean> {
  const reader = new SocketReader(trialBufferBytes)
  const socket = own(adoptSocket(reader, accepted))
  return (await deliversToReader(client, socket, reader)) && deliversToClient(client, (text) => socket.write(text))
}

/** Null where sockets have no descriptor, as on Windows. */
export async function descriptorWorks({ client, accepted }: SocketPair): Promise<boolean | null> {
  const descriptor = descriptorOf(accepted)
  if (descriptor === null) return null
  return fstatSync(descriptor).isSocket() && deliversToClient(client, (text) => writeSync(descriptor, text))
}
