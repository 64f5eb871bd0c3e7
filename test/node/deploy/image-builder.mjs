// Builds the real Dockerfile with buildah. No container registry is contacted: the base is a minimal Debian with the Node that runs the test,
// and npm installs from its cache. Callers skip `without('buildah')`.
import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildOnce, debianRoot, onPath, root, runOrThrow } from '../../rig/peers.mjs'
import { installDirectory, removeDirectory } from '../../rig/processes.mjs'
import { librariesOf } from './shared-libraries.mjs'

export const imageName = 'localhost/odradek'

/** buildah and esbuild are Go programs with small heaps, so the default of 100 collects garbage too often. */
const GOGC = '400'

const storeFlags = (directory) => ['--root', join(directory, 'root'), '--runroot', join(directory, 'run')]

/** vfs works on every file system, but copies all files for each layer and container. */
function driverFlags() {
  const overlay = ['--storage-driver', 'overlay', '--storage-opt', 'overlay.skip_mount_home=true']
  const { status } = spawnSync('buildah', [...storeFlags(installDirectory('probe')), ...overlay, 'from', 'scratch'])
  return status === 0 ? overlay : ['--storage-driver', 'vfs']
}

/** An empty store of images. `buildah` runs a command on it, with `flags` and `env`. */
export function imageStore() {
  const storage = installDirectory('images')
  const flags = [...storeFlags(storage), ...driverFlags()]
  // A directory with a mounted container cannot be removed.
  process.prependListener('exit', () => spawnSync('buildah', [...flags, 'rm', '--all']))
  const env = { ...process.env, GOGC, BUILDAH_ISOLATION: 'chroot', BUILDAH_FORMAT: 'docker', TMPDIR: installDirectory('layers') }
  const buildah = (...args) => runOrThrow('buildah', [...flags, ...args], { env, maxBuffer: 64 * 1024 * 1024 }).trim()
  return { storage, flags, env, buildah }
}

/** Stands in for the official Node image: Debian, Node, npm and the user `node`. */
function buildBase(buildah) {
  const base = buildah('from', 'scratch')
  buildah('copy', base, debianRoot(), '/')
  buildah('copy', base, process.execPath, '/usr/local/bin/node')
  const { own, missing } = librariesOf(process.execPath)
  for (const { name, path } of own) buildah('copy', base, realpathSync(path), `/usr/local/lib/${name}`)
  for (const { name, path } of missing) buildah('copy', base, realpathSync(path), `/usr/lib/${name}`)
  buildah('copy', base, dirname(dirname(realpathSync(onPath('npm') ?? ''))), '/usr/local/lib/node_modules/npm')
  buildah('config', '--env', 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', '--env', 'npm_config_offline=true', base)
  buildah('config', '--env', `GOGC=${GOGC}`, base)
  // conda-forge's Node reads this file from its original prefix, and exits if the image's user may not enter that path.
  buildah('config', '--env', 'OPENSSL_CONF=/dev/null', base)
  buildah('run', base, 'sh', '-c', 'ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm && useradd -u 1000 -m node')
  buildah('commit', '--rm', '--quiet', base, 'localhost/base')
}

/** The host's npm downloads the locked packages, so the build needs none of its settings. */
function fillNpmCache() {
  const cwd = installDirectory('packages')
  for (const name of ['package.json', 'package-lock.json', '.npmrc']) copyFileSync(join(root, name), join(cwd, name))
  runOrThrow('npm', ['ci', '--ignore-scripts', '--prefer-offline'], { cwd })
}

/** Builds `imageName` in a store. @param {(...args: string[]) => string} buildah */
export function buildImage(buildah) {
  buildBase(buildah)
  const cache = join(runOrThrow('npm', ['config', 'get', 'cache']).trim(), '_cacache')
  mkdirSync(cache, { recursive: true })
  const file = join(root, 'deploy/image/Dockerfile')
  const options = ['--pull-never', '--build-arg', 'BASE=localhost/base', '-v', `${cache}:/root/.npm/_cacache`, '-f', file, '-t', imageName]
  try {
    buildah('bud', ...options, root)
  } catch (error) {
    // The installation of this checkout has usually filled the cache.
    if (!String(error).includes('ENOTCACHED')) throw error
    fillNpmCache()
    buildah('bud', ...options, root)
  }
}

/** The files that .dockerignore lets into the build. */
function contextFiles() {
  const paths = readFileSync(join(root, '.dockerignore'), 'utf8').match(/(?<=^!).+/gm) ?? []
  const listed = runOrThrow('git', ['ls-files', '--cached', '--others', '--exclude-standard', '--', ...paths], { cwd: root })
  return listed
    .trim()
    .split('\n')
    .map((path) => join(root, path))
    .filter((path) => existsSync(path))
}

/**
 * The path of an archive of `imageName`, for `docker load` or `ctr images import`: ODRADEK_IMAGE_ARCHIVE, or one that is built once for each
 * state of the sources. It is not compressed, because an emulated machine unpacks it.
 */
export function imageArchive() {
  if (process.env.ODRADEK_IMAGE_ARCHIVE !== undefined) return process.env.ODRADEK_IMAGE_ARCHIVE
  const directory = buildOnce(`image-${process.version}`, [import.meta.filename, ...contextFiles()], (out) => {
    const { storage, buildah } = imageStore()
    buildImage(buildah)
    buildah('push', '--quiet', '--disable-compression', imageName, `docker-archive:${join(out, 'image.tar')}:${imageName}:latest`)
    removeDirectory(storage)
  })
  return join(directory, 'image.tar')
}
