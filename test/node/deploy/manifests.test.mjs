// @tier integration
// Checks the deployment files without running them.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Deployment } from 'kubernetes-models/apps/v1/Deployment'
import { StatefulSet } from 'kubernetes-models/apps/v1/StatefulSet'
import { PodDisruptionBudget } from 'kubernetes-models/policy/v1/PodDisruptionBudget'
import { Role } from 'kubernetes-models/rbac.authorization.k8s.io/v1/Role'
import { RoleBinding } from 'kubernetes-models/rbac.authorization.k8s.io/v1/RoleBinding'
import { ConfigMap } from 'kubernetes-models/v1/ConfigMap'
import { Service } from 'kubernetes-models/v1/Service'
import { ServiceAccount } from 'kubernetes-models/v1/ServiceAccount'
import { exitCodes } from '../../../dist/node/exit-codes.js'
import { root, without } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { documentsOf, execute } from './containers.mjs'

const [kustomization] = documentsOf('kubernetes/without-login/kustomization.yaml')
const objects = kustomization.resources.flatMap((name) => documentsOf(`kubernetes/without-login/${name}`))
const models = { StatefulSet, PodDisruptionBudget, Service, Deployment, ConfigMap, ServiceAccount, Role, RoleBinding }

/** The path of every value in an object. @returns {string[][]} */
function pathsOf(value, path = []) {
  if (typeof value !== 'object') return []
  return Object.entries(value).flatMap(([key, inner]) => [[...path, key], ...pathsOf(inner, [...path, key])])
}

/** The schemas accept unknown keys. A key is known if the schema rejects a value of a wrong type for it. */
function unknownKeys(object) {
  const isAccepted = (path, value) => {
    const copy = structuredClone(object)
    path.slice(0, -1).reduce((inner, key) => inner[key], copy)[path.at(-1)] = value
    try {
      new models[object.kind](copy).validate()
      return true
    } catch {
      return false
    }
  }
  // The constructors overwrite apiVersion and kind.
  const paths = pathsOf(object).filter(([first]) => first !== 'apiVersion' && first !== 'kind')
  return paths.filter((path) => isAccepted(path, 0.5) && isAccepted(path, [[]])).map((path) => path.join('.'))
}

test("the Kubernetes objects match the API's schemas, and have no unknown keys", () => {
  assert.equal(objects.length, 9)
  for (const object of objects) {
    assert.equal(object.apiVersion, models[object.kind].apiVersion)
    new models[object.kind](object).validate()
    assert.deepEqual(unknownKeys(object), [])
  }
  const misspelled = structuredClone(objects.find((it) => it.kind === 'StatefulSet'))
  misspelled.spec.template.spec.containers[0].readinessProbe.periodSecond = 1
  assert.deepEqual(unknownKeys(misspelled), ['spec.template.spec.containers.0.readinessProbe.periodSecond'])
})

test('selectors, ports, volumes and the image refer to things that exist', () => {
  const { spec } = objects.find((it) => it.kind === 'StatefulSet')
  const [container] = spec.template.spec.containers
  for (const {
    kind,
    spec: { selector },
  } of objects.filter((it) => it.metadata.name !== 'odradek-guard'))
    assert.deepEqual(kind === 'Service' ? selector : selector.matchLabels, spec.template.metadata.labels)
  const services = objects.filter((it) => it.kind === 'Service')
  const headless = services.find((it) => it.metadata.name === spec.serviceName).spec
  assert.deepEqual([headless.clusterIP, headless.publishNotReadyAddresses], ['None', true])
  const ports = new Map(container.ports.map((it) => [it.name, it.containerPort]))
  for (const { port, targetPort } of services.flatMap((it) => it.spec.ports)) assert.equal(ports.get(targetPort), port)
  const volumes = [...spec.volumeClaimTemplates.map((it) => it.metadata), ...spec.template.spec.volumes]
  assert.deepEqual(
    container.volumeMounts.map((it) => it.name),
    volumes.map((it) => it.name),
  )
  assert.equal(kustomization.images[0].name, container.image)
  assert.equal(kustomization.images[0].newTag, JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version)
})

test('docker-compose accepts the compose files', { skip: without('compose') }, async () => {
  const files = ['one-node.yaml', 'three-nodes.yaml'].map((name) => join(root, 'deploy/compose', name))
  const results = await Promise.all(files.map((file) => execute(['docker-compose', '-f', file, 'config', '--quiet'])))
  for (const { status, stderr } of results) assert.equal(status, 0, stderr)
})

const unit = readFileSync(join(root, 'deploy/systemd/odradek.service'), 'utf8')

test('systemd accepts the unit without warnings, and rates its exposure below 2.0', { skip: without('systemd') }, async () => {
  // The check needs the program to exist.
  const file = join(temporaryDirectory('unit'), 'odradek.service')
  writeFileSync(file, unit.replace('ExecStart=odradek ', `ExecStart=${process.execPath} `))
  const verified = await execute(['systemd-analyze', 'verify', file])
  assert.equal(verified.status, 0, verified.stderr)
  assert.doesNotMatch(verified.stderr, /odradek\.service/)
  const rated = await execute(['systemd-analyze', 'security', '--offline=true', '--threshold=20', file])
  assert.equal(rated.status, 0, rated.stdout + rated.stderr)
})

test('the unit does not restart a node with an invalid configuration or directory, and lets it read the boot id', () => {
  assert.match(unit, new RegExp(`^RestartPreventExitStatus=${exitCodes.usage} ${exitCodes.directory}$`, 'm'))
  assert.doesNotMatch(unit, /^(ProcSubset|MemoryDenyWriteExecute)=/m)
})
