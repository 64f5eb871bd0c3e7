// One host of a cluster, as the commands apply, recover and uninstall see it. Each step is durable and can be repeated.
//
// A change that needs a restart has these steps: stage, check, switchTo, restart, and then confirm or revert.
import type { Duplex } from 'node:stream'
import type { Identity, Inventory } from '../uninstall/removal.ts'

/** Text by file name, for the files of /etc/odradek. */
export type HostFiles = Readonly<Record<string, string>>

export interface Release {
  /** For display, such as odradek-0.9.0. Two releases can have one name. */
  readonly name: string
  /** Identifies the release by its files, however they were packed. */
  readonly digest: string
}

export interface Archive extends Release {
  readonly bytes: Buffer
}

export interface Snapshot {
  /** Null if npm installed the program. */
  readonly release: Release | null
  /** The text of server.properties. */
  readonly settings: string
}

export interface NodeProcess {
  /** Differs after each start. */
  readonly id: string
  /** The text of server.properties at the start. Null if unknown, because the file was edited by hand since then. */
  readonly settings: string | null
  /** False if the release was switched after the start. */
  readonly hasCurrentRelease: boolean
  /** The ids of the broker processes that this one supervises, if any (`odradek.server.brokers`). */
  readonly brokers?: readonly string[]
}

export interface ServiceState {
  /** Null if the node is not running. */
  readonly process: NodeProcess | null
  /** The service starts at boot. */
  readonly isEnabled: boolean
}

/** The service's ExecStart, as it would be after an upgrade. */
export interface StartCommand {
  /** The unit or drop-in that sets it. */
  readonly file: string
  /** It runs a program through /opt/odradek/current. */
  readonly usesRelease: boolean
  /** It names /etc/odradek/server.properties. */
  readonly usesSettings: boolean
}

export interface HostState extends ServiceState {
  /** The *.properties, *.pem and *.json files, with their secrets, but see `inspect`. A host without node.json is not installed. */
  readonly files: HostFiles
  /** The release of the next start. Null if there is none, or if npm installed the program. */
  readonly release: Release | null
  /** The version in the files of the next start, also if npm installed them. Null if that is unknown. */
  readonly installedVersion: string | null
  /** The version in the files that the process started from. Null if there is no process, or if that is unknown. */
  readonly runningVersion: string | null
  /** The version that `revert` restores. Null without an unconfirmed change, or if that is unknown. */
  readonly previousVersion: string | null
  /** The process may have logs to recover: the node was down before its start, or no run has started it. */
  readonly mayBeRecovering: boolean
  /** The main process has failed since the boot, or since a run or an operator last started the service. */
  readonly hasCrashed?: boolean
  readonly hasSystemd: boolean
  /** False with node.json, if the installation was interrupted. Repeat `install` then. */
  readonly hasUnit: boolean
  readonly startCommand: StartCommand | null
  /** The state that `revert` restores, if a change is neither confirmed nor reverted. */
  readonly unconfirmed: Snapshot | null
  /** The text of the last `saveJournal`. */
  readonly journal?: string | undefined
}

export interface Change {
  /** Null keeps the release. */
  readonly release: Release | null
  /** The other files stay. */
  readonly files: HostFiles
  /** The settings that have taken effect without a restart. `revert` keeps the values that the file had for them. */
  readonly liveKeys?: readonly string[]
}

export interface CommandResult {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

export interface DialTarget {
  readonly host: string
  readonly port: number
  /** The host adds TLS with its node's present certificate, and expects this name in the server's. */
  readonly certifiedHost?: string
}

/** Opens connections from a host, also during a step and after an interrupt. */
export interface Relay {
  readonly name: string
  isOpen(): boolean
  /** The stream has the events of a socket. It fails with a NetworkError if the session is lost. */
  dial(target: DialTarget): Duplex
}

/** Holds the host's lock until it is closed. Every step rejects with a HostError. */
export interface Host extends Relay {
  /** Changes nothing but a cache in /run. The *.pem files pass through `withoutKey`, unless `withKeys` is set. */
  inspect(options?: { readonly withKeys: boolean }): Promise<HostState>
  /** Cheap enough to poll. After `restart`, a missing process or another id means that the node has exited. */
  service(): Promise<ServiceState>
  /** Unpacks the release beside the current one, unless the host has it. Rejects if it does not run there. */
  stage(archive: Archive): Promise<void>
  /** Runs "config check" as if the change were made, or the checks of `install` if the files are a whole folder. Returns the errors. */
  check(change: Change): Promise<readonly string[]>
  /** Runs the install script of a host's folder, which also starts the node. Without an archive, it uses the host's program. */
  install(folder: Readonly<Record<string, string | Buffer>>, archive: Archive | null): Promise<void>
  /** For changes that need no restart, and that `revert` need not undo. Writes trust stores first, and node.json last. */
  writeFiles(files: HostFiles): Promise<void>
  /** Sets the files, release and unit of the next start. Saves the present ones, unless an unconfirmed change has saved older ones. */
  switchTo(change: Change): Promise<void>
  /** Enables the service, stops the node if it runs, and starts it. Does not wait until the node is ready. */
  restart(): Promise<ServiceState>
  /** Returns when the node has stopped. It still starts at boot. */
  stop(): Promise<void>
  /** Ends the unconfirmed change, if any. Deletes staged releases other than the current and the previous one. */
  confirm(): Promise<void>
  /**
   * Undoes the unconfirmed change, if any, and restarts the node unless it still runs as before that change.
   * `settings` then replaces server.properties, which is saved as server.properties.edited.
   */
  revert(settings?: string): Promise<ServiceState>
  /** Lists the data that `erase` would delete. */
  inventory(node: Identity): Promise<Inventory>
  /** Deletes the stopped node with its data. Returns the paths that stay. */
  erase(node: Identity): Promise<readonly string[]>
  /** The last lines of the service's log. Empty if the host has no journal. */
  logTail(lines: number): Promise<string>
  /** Does nothing on a host that is not installed. */
  saveJournal(text: string): Promise<void>
  /** Makes the node start at boot. */
  enable(): Promise<void>
  /** Stops the node, and keeps it from starting at boot. The data stays. */
  disable(): Promise<void>
  /** Packs one of the host's releases. */
  fetchRelease(release: Release): Promise<Archive>
  close(): Promise<void>
}

export interface Session {
  readonly host: Host
  readonly state: HostState
}

/** Logs in, and takes the host's lock. */
export type Connect = (name: string) => Promise<Host>

/**
 * `unreachable`: there is no session, so a step that was under way may have happened. `locked`: another run has the host.
 * `unsupported`: the host's Node is too old.
 */
export type HostErrorKind = 'unreachable' | 'locked' | 'unsupported' | 'failed'

/** The message starts with the host's name. */
export class HostError extends Error {
  readonly host: string
  readonly kind: HostErrorKind

  constructor(host: string, kind: HostErrorKind, problem: string) {
    super(`${host}: ${problem}`)
    this.host = host
    this.kind = kind
  }
}
