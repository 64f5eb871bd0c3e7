// Runs the backup commands of a release on a simulated cluster and store.
import { loadReleased } from '../../rig/released.mjs'

/** `from` loads a module of the build. */
export async function backupCommands(from) {
  const modules = ['create', 'list', 'restore-plan', 'prune', 'verify'].map((name) => from(`admin/backup/${name}.js`))
  return Object.assign({}, ...(await Promise.all(modules)))
}

/** A release recognizes only its own class of errors. */
export async function releasedStore(commit, store) {
  const { StoreError } = await loadReleased(commit, 'base/object-store.js')
  const get = (...given) =>
    store.get(...given).catch((error) => {
      throw Object.setPrototypeOf(error, StoreError.prototype)
    })
  return new Proxy(store, { get: (target, name) => (name === 'get' ? get : target[name]) })
}
