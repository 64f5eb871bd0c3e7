import { createApp } from './app.js'

const app = await createApp((process.env['KAFKA_BROKERS'] ?? 'localhost:9092').split(','))
app.enableShutdownHooks()
await app.listen()
