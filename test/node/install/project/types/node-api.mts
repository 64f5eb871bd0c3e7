// Compiled as an ES module and, from a copy, as CommonJS. Both results are then run, on the same directory.
import assert from 'node:assert/strict'
import { type Admin, connectAdmin, type RunningNode, startNode } from 'odradek'

/** Never called. Each line fails to compile if its type is missing. */
export async function mistakes(admin: Admin): Promise<void> {
  // @ts-expect-error the bootstrap servers are text
  await connectAdmin({ bootstrapServers: 9092 })
  // @ts-expect-error a position is an offset, a Date or text
  await admin.resetOffsets('billing', { to: true })
}

async function useAndDispose(): Promise<RunningNode> {
  await using node = await startNode({ 'log.dirs': 'typed-data', listeners: 'PLAINTEXT://127.0.0.1:0' })
  await using admin = await connectAdmin({ bootstrapServers: node.bootstrapServers })
  await admin.createTopic(`run-${process.pid}`)
  console.log(`${(await admin.listTopics()).filter((it) => !it.isInternal).length}`)
  return node
}

void useAndDispose().then(async (node) => assert.equal(await node.exited, null))
