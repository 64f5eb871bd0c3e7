import type { Readable, Writable } from 'node:stream'

/** The process as a cluster command sees it. Tests pass their own. */
export interface Terminal {
  readonly stdin: Readable & { readonly isTTY?: boolean }
  readonly stdout: Writable & { readonly isTTY?: boolean }
  readonly stderr: Writable & { readonly isTTY?: boolean; readonly columns?: number }
  readonly env: Readonly<Record<string, string | undefined>>
  /** Calls `interrupt` on the first SIGINT or SIGTERM. A second signal ends the process. */
  onInterrupt(interrupt: () => void): void
  exit(status: number): void
}

export const processTerminal: Terminal = {
  // Node opens each stream on first use.
  get stdin() {
    return process.stdin
  },
  get stdout() {
    return process.stdout
  },
  get stderr() {
    return process.stderr
  },
  env: process.env,
  onInterrupt(interrupt) {
    const listener = (): void => {
      process.off('SIGINT', listener).off('SIGTERM', listener)
      interrupt()
    }
    process.on('SIGINT', listener).on('SIGTERM', listener)
  },
  // An unused bootstrap server's connection attempt must not delay the exit, but buffered output must.
  exit: (status) => void process.stdout.write('', () => process.stderr.write('', () => process.exit(status))),
}
