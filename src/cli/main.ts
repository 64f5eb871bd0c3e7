#!/usr/bin/env node
import { fileURLToPath } from 'node:url'
import { maybeRequestServerPool } from '../node/system/thread-pool.ts'
import { withSharedOptionsLast } from './cluster/command.ts'
import { createProgram } from './program.ts'

maybeRequestServerPool()
const program = createProgram(fileURLToPath(import.meta.url))
await program.parseAsync(withSharedOptionsLast(process.argv.slice(2)), { from: 'user' })
