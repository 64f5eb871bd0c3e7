#!/usr/bin/env node
import { fileURLToPath } from 'node:url'
import { withSharedOptionsLast } from './cluster/command.ts'
import { createProgram } from './program.ts'

await createProgram(fileURLToPath(import.meta.url)).parseAsync(withSharedOptionsLast(process.argv.slice(2)), { from: 'user' })
