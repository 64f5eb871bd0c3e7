#!/usr/bin/env node
import { fileURLToPath } from 'node:url'
import { maybeRequestServerPool } from '../node/system/thread-pool.ts'
import { withSharedOptionsLast } from './cluster/command.ts'
import { createProgram } from './program.ts'

// Takes effect on the Node releases that load ES modules without the thread pool. The others need bin.ts.
maybeRequestServerPool()
await createProgram(fileURLToPath(import.meta.url)).parseAsync(withSharedOptionsLast(process.argv.slice(2)), { from: 'user' })
