// The kafkajs driver as a program for `CommandProcess`, so that a test can kill it.
//   node kafkajs-process.mjs BOOTSTRAP
import { createInterface } from 'node:readline'
import { kafkajsDriver } from './kafkajs-driver.mjs'

const { driver, close } = kafkajsDriver(process.argv[2].split(','))
for await (const line of createInterface({ input: process.stdin })) {
  const { id, step, ...options } = JSON.parse(line)
  const outcome = await driver(step, options).then(
    (ok) => ({ ok }),
    (error) => ({ error: String(error) }),
  )
  process.stdout.write(`${JSON.stringify({ id, ...outcome })}\n`)
}
await close()
