import type { ReadStream } from 'node:tty'

/** A keyboard command. `node` is 0 for cluster-wide commands. */
export interface KeyCommand {
  readonly action: 'kill' | 'pause' | 'stop' | 'restart' | 'load' | 'status' | 'help' | 'quit'
  readonly node: number
}

const nodeCommands: Readonly<Record<string, KeyCommand['action']>> = { k: 'kill', p: 'pause', t: 'stop', r: 'restart' }
const clusterCommands: Readonly<Record<string, KeyCommand['action']>> = { l: 'load', s: 'status', h: 'help', '?': 'help', q: 'quit' }
const controlC = '\u0003'
const controlD = '\u0004'

export const keyHelp =
  'keys: k 1 kill · p 1 pause or resume · t 1 stop · r 1 restart (1 is the node number) · l demo load · s status · q quit'

/** Parses a letter and, for most commands, a node number. Whitespace between them is ignored; any other key cancels the letter. */
export class KeyReader {
  private pending: KeyCommand['action'] | null = null
  private readonly nodes: number

  constructor(nodes: number) {
    this.nodes = nodes
  }

  press(key: string): KeyCommand | null {
    if (key === controlC || key === controlD) return { action: 'quit', node: 0 }
    if (key === ' ' || key === '\t') return null
    const node = Number(key)
    if (this.pending !== null && node >= 1 && node <= this.nodes) {
      const command: KeyCommand = { action: this.pending, node }
      this.pending = null
      return command
    }
    this.pending = nodeCommands[key] ?? null
    const action = clusterCommands[key]
    return action === undefined ? null : { action, node: 0 }
  }
}

/** Reads single keys from a terminal until the returned function is called. */
export function readKeys(input: ReadStream, nodes: number, onCommand: (command: KeyCommand) => void): () => void {
  const reader = new KeyReader(nodes)
  const onData = (bytes: Buffer): void => {
    for (const key of bytes.toString('utf8')) {
      const command = reader.press(key)
      if (command !== null) onCommand(command)
    }
  }
  // Reading from a closed terminal, or restoring its mode, fails with EIO. The hangup signal stops the cluster.
  input.on('error', () => {})
  input.setRawMode(true)
  input.on('data', onData)
  input.resume()
  return () => {
    input.off('data', onData)
    input.setRawMode(false)
    input.pause()
  }
}
