import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { root } from './paths.mjs'

const installedByCi = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'odradek-ci/helm/bin/helm')

/** The Helm that .ci/run installs, or else the one on PATH. */
export const helmProgram = existsSync(installedByCi) ? installedByCi : 'helm'

export const chartDirectory = join(root, 'deploy/helm/odradek')
