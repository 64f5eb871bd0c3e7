import { counter, gauge, type QuantileFamilies, quantiles } from '../family.ts'

const requests = 'kafka_network_requestmetrics'
const time = (name: string, help: string): QuantileFamilies => quantiles(`${requests}_${name}timems`, help, ['request'])

export const requestFamilies = {
  requests: counter(`${requests}_requests_total`, 'Completed requests.', ['request', 'version']),
  errors: counter(`${requests}_errors_total`, 'Error codes in responses. NONE counts the responses without any.', ['request', 'error']),
  total: time('total', 'Milliseconds from reading a request to sending its response.'),
  requestQueue: time('requestqueue', 'Milliseconds from reading a request to starting its handler.'),
  local: time('local', 'Milliseconds in the handler before it first waits.'),
  remote: time('remote', 'Milliseconds of waiting for followers, new records, the disk or the controller.'),
  throttle: time('throttle', 'Milliseconds for which a response throttles its client.'),
  responseQueue: time('responsequeue', 'Milliseconds that a response waits for earlier ones and for the socket.'),
  responseSend: time('responsesend', 'Milliseconds until the socket has taken a response.'),
  throttled: counter('odradek_throttled_responses_total', 'Responses that throttled a client because of a quota.', ['request']),
  responseQueueSize: gauge('kafka_network_requestchannel_responsequeuesize', 'Responses that are ready but not sent.'),
  purgatory: gauge('kafka_server_delayedoperationpurgatory_purgatorysize', 'Waiting Produce, Fetch and DeleteRecords requests.', [
    'delayedOperation',
  ]),
  handlerIdle: gauge(
    'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
    "The recent idle share of the main thread's event loop, from 0 to 1.",
  ),
  networkIdle: gauge(
    'kafka_network_socketserver_networkprocessoravgidle_percent',
    'The same share, because one thread serves both sockets and requests.',
  ),
  requestMemory: gauge('odradek_request_memory_bytes', 'Memory held by incomplete and in-flight requests.'),
  memoryWaiters: gauge('odradek_memory_waiting_requests', 'Requests that wait for request or response memory.'),
  responseMemory: gauge('odradek_response_memory_bytes', 'Memory held by unsent responses.'),
}

const sockets = 'kafka_server_socket_server_metrics'
const processor = ['listener', 'networkProcessor']

const certificate = ['owner', 'store', 'subject']

export const connectionFamilies = {
  open: gauge(`${sockets}_connection_count`, 'Open connections.', processor),
  software: gauge(`${sockets}_connections_software`, 'Open connections by client library.', [
    'clientSoftwareName',
    'clientSoftwareVersion',
    ...processor,
  ]),
  opened: counter(`${sockets}_connection_creation_total`, 'Accepted connections.', processor),
  closed: counter(`${sockets}_connection_close_total`, 'Closed connections.', processor),
  certificateExpiry: gauge(
    'odradek_tls_certificate_expiry_timestamp_seconds',
    'Expiry of each certificate of this node and of its issuers.',
    certificate,
  ),
  certificateExpiring: gauge(
    'odradek_tls_certificate_expiring',
    '1 from 30 days before the expiry, or from the last quarter of a shorter life.',
    certificate,
  ),
  reloadRefused: gauge('odradek_tls_reload_refused', '1 while a changed key store or trust store is refused.', ['owner']),
  authenticated: counter(`${sockets}_successful_authentication_total`, 'SASL logins, or TLS handshakes on an SSL listener.', processor),
  authenticationFailed: counter(`${sockets}_failed_authentication_total`, 'Failed SASL logins and TLS handshakes.', processor),
  paused: gauge('odradek_connections_paused', 'Connections that are not read because of a quota or a limit.', ['listener']),
  refused: counter('odradek_connections_refused_total', 'Connections refused because of a connection limit.', ['listener']),
  closedForError: counter('odradek_connections_failed_total', 'Connections closed after a bad request or handshake.', ['listener']),
}
