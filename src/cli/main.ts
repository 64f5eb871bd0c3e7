#!/usr/bin/env node
import { fileURLToPath } from 'node:url'
import { maybeRequestServerPool } from '../node/system/thread-pool.ts'
import { createProgram } from './program.ts'
import { currentLine } from './released-lines.ts'

maybeRequestServerPool()
const program = createProgram(fileURLToPath(import.meta.url))
await program.parseAsync(currentLine(program, process.argv.slice(2)), { from: 'user' })
