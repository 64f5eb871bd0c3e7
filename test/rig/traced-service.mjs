// A service with OpenTelemetry's SDK. It sends its spans to the parent process. Arguments: `http` or `consumer`, and the bootstrap servers.
import { createRequire } from 'node:module'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { registerTracing } from './tracing.mjs'

const require = createRequire(import.meta.url)
const [role, bootstrapServers] = process.argv.slice(2)
const exporter = {
  export(spans, done) {
    for (const it of spans) process.send({ name: it.name, ...it.spanContext(), parentId: it.parentSpanContext?.spanId })
    done({ code: 0 })
  },
}
registerTracing(exporter)

// The two roles cover both module systems.
const load = async (name) => (role === 'http' ? require(name) : import(name))
const { instrument } = await load('odradek/opentelemetry')
const { connect } = await load('odradek/client')
instrument()
const client = await connect({ bootstrapServers })

if (role === 'http') {
  new HttpInstrumentation().enable()
  const server = require('node:http').createServer((_, response) => void client.send('orders', { value: 'tea' }).then(() => response.end()))
  server.listen(0, '127.0.0.1', () => process.send({ port: server.address().port }))
} else {
  client.consume({ group: 'billing', topics: ['orders'] }, () => {})
}
