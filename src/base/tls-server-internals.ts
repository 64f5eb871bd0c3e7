// The undocumented parts of Node's TLS server. A node that serves TLS tries them at start (decision 0008).

/** The TCP socket that a TLS socket wraps. */
export function tcpSocketOf<Socket extends object>(socket: Socket): Socket {
  return Reflect.get(socket, '_parent') as Socket
}

/** A server has no option for a context, and the one that it creates drops `allowPartialTrustChain`. */
export function setServerContext(server: object, secureContext: object): void {
  Reflect.set(server, '_sharedCreds', secureContext)
}
