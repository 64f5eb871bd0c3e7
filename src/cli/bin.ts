#!/usr/bin/env node
// The `odradek` command. It is bundled as CommonJS, because Node 20 starts the thread pool to load an ES module, which fixes the pool's size.
import { maybeRequestServerPool } from '../node/system/thread-pool.ts'

/** Node's exit code for a main module whose top-level `await` never completes. */
const unfinishedExitCode = 13
const onUnfinished = (): void => void (process.exitCode ??= unfinishedExitCode)

maybeRequestServerPool()
process.once('beforeExit', onUnfinished)
void import('./main.ts').then(() => process.off('beforeExit', onUnfinished))
